package millrace.api;

/** Turns each record into one record. */
@FunctionalInterface
public interface MapFunction<T, O> {
    O map(T value) throws Exception;
}
