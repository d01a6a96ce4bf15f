package millrace.api;

/** Turns each record of two streams into one record. */
public interface CoMapFunction<A, B, O> {
    O map1(A value) throws Exception;

    O map2(B value) throws Exception;
}
