package millrace.api;

/** Turns the contents of a window over all keys into records. */
@FunctionalInterface
public interface AllWindowFunction<I, O, W> {
    void apply(W window, Iterable<I> elements, Collector<O> out) throws Exception;
}
