package millrace.api;

import java.time.Duration;

/** Two keyed streams whose records are paired if their times are close. */
public final class IntervalJoin<A, B> {
    private final KeyedStream<A, ?> first;
    private final KeyedStream<B, ?> second;

    IntervalJoin(KeyedStream<A, ?> first, KeyedStream<B, ?> second) {
        this.first = first;
        this.second = second;
    }

    /**
     * The second record is {@code from} to {@code to} later than the first, inclusive. Both may be
     * negative.
     */
    public Between between(Duration from, Duration to) {
        return new Between(from.toMillis(), to.toMillis());
    }

    /** The join has its bounds. */
    public final class Between {
        private final long fromMs;
        private final long toMs;

        private Between(long fromMs, long toMs) {
            this.fromMs = fromMs;
            this.toMs = toMs;
        }

        public <R> SingleOutputStreamOperator<R> apply(JoinFunction<A, B, R> function) {
            int number =
                    first.plan.register(
                            batch ->
                                    batch.eachRecord(
                                            pair ->
                                                    batch.value(
                                                            function.join(
                                                                    Batch.item(pair, 0),
                                                                    Batch.item(pair, 1)))));
            return first.plan.operator(
                    "intervalJoin",
                    Plan.fields(
                            "of",
                            first.keyed,
                            "with",
                            second.keyed,
                            "fromMs",
                            fromMs,
                            "toMs",
                            toMs,
                            "function",
                            number));
        }
    }
}
