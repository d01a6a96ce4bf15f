package millrace.api;

/** Returns the event time of a record, in milliseconds since 1970. */
@FunctionalInterface
public interface TimestampAssigner<T> {
    /**
     * {@code recordTimestamp} is always {@code Long.MIN_VALUE}. Without an assigner, records keep
     * the time of their source.
     */
    long extractTimestamp(T element, long recordTimestamp);
}
