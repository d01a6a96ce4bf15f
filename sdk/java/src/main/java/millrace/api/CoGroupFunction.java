package millrace.api;

/** Turns the records of two streams with the same key and window into records. */
@FunctionalInterface
public interface CoGroupFunction<A, B, O> {
    void coGroup(Iterable<A> first, Iterable<B> second, Collector<O> out) throws Exception;
}
