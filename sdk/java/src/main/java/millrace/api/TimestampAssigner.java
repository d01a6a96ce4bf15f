package millrace.api;

/** Returns the event time of a record, in milliseconds since 1970. */
@FunctionalInterface
public interface TimestampAssigner<T> {
    /**
     * {@code recordTimestamp} is the record's time so far, such as Kafka's, or {@code
     * Long.MIN_VALUE}.
     */
    long extractTimestamp(T element, long recordTimestamp);
}
