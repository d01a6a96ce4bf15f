package millrace.api;

import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

/** Writes to Apache Kafka, exactly once. {@link Sink#option} sets what the builder lacks. */
public final class KafkaSink<T> extends Sink<T> {
    private KafkaSink(Format<T> format, Map<String, Object> options) {
        super("kafka", format, options);
    }

    public static <T> Builder<T> builder() {
        return new Builder<>();
    }

    /** Needs the servers and a format, and a topic unless each record names its own. */
    public static final class Builder<T> {
        private final Map<String, Object> properties = Plan.fields();
        private final Map<String, Object> options = Plan.fields("properties", properties);
        private Format<T> format;

        private Builder() {}

        public Builder<T> setBootstrapServers(String servers) {
            return setProperty("bootstrap.servers", servers);
        }

        /** Sets a property of Kafka's client. A secret is {@code Map.of("secret", name)}. */
        public Builder<T> setProperty(String name, Object value) {
            properties.put(name, value);
            return this;
        }

        public Builder<T> setTopic(String topic) {
            options.put("topic", topic);
            return this;
        }

        public Builder<T> setTransactionalIdPrefix(String prefix) {
            options.put("transactional-id-prefix", prefix);
            return this;
        }

        /** Writes values without keys, or whole records with {@link Format#records}. */
        public Builder<T> setRecordSerializer(Format<T> format) {
            this.format = format;
            return this;
        }

        public KafkaSink<T> build() {
            Map<String, Object> all = new TreeMap<>(options);
            all.putAll(
                    Objects.requireNonNull(format, "a KafkaSink needs setRecordSerializer()")
                            .kafkaOptions);
            // The sink gets JSON that is complete already.
            all.remove("format", "json");
            return new KafkaSink<>(format, all);
        }
    }
}
