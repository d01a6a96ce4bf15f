package millrace.api;

/** Turns each record into any number of records. */
@FunctionalInterface
public interface FlatMapFunction<T, O> {
    void flatMap(T value, Collector<O> out) throws Exception;
}
