package millrace.api;

import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

/** Reads topics of Apache Kafka. {@link Source#option} sets what the builder lacks. */
public final class KafkaSource<T> extends Source<T> {
    private KafkaSource(Format<T> format, Map<String, Object> options) {
        super("kafka", format, options);
    }

    public static <T> Builder<T> builder() {
        return new Builder<>();
    }

    /** Needs the servers, the topics and a format. */
    public static final class Builder<T> {
        private final Map<String, Object> properties = Plan.fields();
        private final Map<String, Object> options = Plan.fields("properties", properties);
        private Format<T> format;

        private Builder() {}

        private Builder<T> set(String option, Object value) {
            options.put(option, value);
            return this;
        }

        public Builder<T> setBootstrapServers(String servers) {
            return setProperty("bootstrap.servers", servers);
        }

        public Builder<T> setGroupId(String group) {
            return setProperty("group.id", group);
        }

        /** Sets a property of Kafka's client. A secret is {@code Map.of("secret", name)}. */
        public Builder<T> setProperty(String name, Object value) {
            properties.put(name, value);
            return this;
        }

        public Builder<T> setTopics(String... topics) {
            return set("topics", List.of(topics));
        }

        public Builder<T> setStartingOffsets(OffsetsInitializer start) {
            return set("start", start.option);
        }

        public Builder<T> setBounded(OffsetsInitializer stop) {
            return set("stop", stop.option);
        }

        /** Reads values, or whole records with {@link Format#records}. */
        public Builder<T> setDeserializer(Format<T> format) {
            this.format = format;
            return this;
        }

        public KafkaSource<T> build() {
            Map<String, Object> all = new TreeMap<>(options);
            all.putAll(
                    Objects.requireNonNull(format, "a KafkaSource needs setDeserializer()")
                            .kafkaOptions);
            return new KafkaSource<>(format, all);
        }
    }
}
