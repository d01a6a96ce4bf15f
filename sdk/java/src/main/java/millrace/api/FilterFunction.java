package millrace.api;

/** Decides whether a record is kept. */
@FunctionalInterface
public interface FilterFunction<T> {
    boolean filter(T value) throws Exception;
}
