package millrace.api;

/** Folds the records of a window into an accumulator, which is stored like any value. */
public interface AggregateFunction<T, A, R> {
    A createAccumulator();

    A add(T value, A accumulator);

    R getResult(A accumulator);

    /** Joins the accumulators of session windows that merge. */
    A merge(A first, A second);
}
