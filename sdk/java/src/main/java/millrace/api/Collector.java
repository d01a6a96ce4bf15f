package millrace.api;

/** Emits records. Each is copied at once, so the function may change or reuse it. */
@FunctionalInterface
public interface Collector<T> {
    void collect(T record);
}
