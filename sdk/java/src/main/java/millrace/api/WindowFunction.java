package millrace.api;

/** Turns the contents of a window into records. */
@FunctionalInterface
public interface WindowFunction<I, O, K, W> {
    void apply(K key, W window, Iterable<I> elements, Collector<O> out) throws Exception;
}
