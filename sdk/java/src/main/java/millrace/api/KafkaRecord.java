package millrace.api;

import millrace.values.Tuple2;

import java.util.List;

/**
 * A whole Kafka record. A sink writes its key, value and headers, to its topic if the sink has
 * none.
 */
public record KafkaRecord<K, V>(
        K key,
        V value,
        List<Tuple2<String, byte[]>> headers,
        String topic,
        int partition,
        long offset,
        long timestamp) {
    public KafkaRecord(K key, V value) {
        this(key, value, List.of());
    }

    public KafkaRecord(K key, V value, List<Tuple2<String, byte[]>> headers) {
        this(key, value, headers, null, 0, 0, 0);
    }
}
