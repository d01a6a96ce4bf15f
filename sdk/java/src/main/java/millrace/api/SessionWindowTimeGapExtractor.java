package millrace.api;

/** Returns how long a record keeps its session open, in milliseconds. */
@FunctionalInterface
public interface SessionWindowTimeGapExtractor<T> {
    long extract(T element);
}
