package millrace.api;

/** Turns each record of two streams into any number of records. */
public interface CoFlatMapFunction<A, B, O> {
    void flatMap1(A value, Collector<O> out) throws Exception;

    void flatMap2(B value, Collector<O> out) throws Exception;
}
