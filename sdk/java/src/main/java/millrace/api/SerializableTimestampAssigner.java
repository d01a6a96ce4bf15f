package millrace.api;

/** Flink's name for a {@link TimestampAssigner} that is passed to a strategy. */
@FunctionalInterface
public interface SerializableTimestampAssigner<T> extends TimestampAssigner<T> {}
