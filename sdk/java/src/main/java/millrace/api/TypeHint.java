package millrace.api;

/** Lets Flink's {@code new TypeHint<List<Long>>() {}} compile. Prefer {@link Types}. */
public abstract class TypeHint<T> {}
