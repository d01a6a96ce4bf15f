package millrace.api;

/** Combines the result so far with the next record. */
@FunctionalInterface
public interface ReduceFunction<T> {
    T reduce(T first, T second) throws Exception;
}
