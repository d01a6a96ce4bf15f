package millrace.api;

/** Turns a pair of records into one record. */
@FunctionalInterface
public interface JoinFunction<A, B, O> {
    O join(A first, B second) throws Exception;
}
