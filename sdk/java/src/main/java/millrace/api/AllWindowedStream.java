package millrace.api;

import java.time.Duration;

/**
 * All records of a stream, grouped in windows of the class {@code W}. One subtask gets them all.
 */
public final class AllWindowedStream<T, W> implements Aggregations<T> {
    private final WindowedStream<T, Object, W> windows;

    AllWindowedStream(DataStream<T> stream, WindowAssigner<W> assigner) {
        windows =
                new WindowedStream<>(stream, Plan.fields("of", stream.step, "all", true), assigner);
    }

    public AllWindowedStream<T, W> trigger(Trigger<?, ?> trigger) {
        windows.trigger(trigger);
        return this;
    }

    /** Keeps a window after its end, and emits it again for each late record. */
    public AllWindowedStream<T, W> allowedLateness(Duration lateness) {
        windows.allowedLateness(lateness);
        return this;
    }

    /** Sends records that are too late to a side output, instead of dropping them. */
    public AllWindowedStream<T, W> sideOutputLateData(OutputTag<T> tag) {
        windows.sideOutputLateData(tag);
        return this;
    }

    /** Keeps all records of a window until it fires. */
    public <R> SingleOutputStreamOperator<R> process(ProcessAllWindowFunction<T, R, W> function) {
        return windows.keep(function, function::fire);
    }

    /** Keeps all records of a window until it fires. */
    public <R> SingleOutputStreamOperator<R> apply(AllWindowFunction<T, R, W> function) {
        return windows.keep(
                function,
                (key, window, elements, batch) ->
                        function.apply(window, elements, batch.collector()));
    }

    @Override
    public SingleOutputStreamOperator<T> reduce(ReduceFunction<T> function) {
        return windows.reduce(function);
    }

    public <R> SingleOutputStreamOperator<R> reduce(
            ReduceFunction<T> function, ProcessAllWindowFunction<T, R, W> then) {
        return windows.reduce(function, then, then::fire);
    }

    public <A, R> SingleOutputStreamOperator<R> aggregate(AggregateFunction<T, A, R> function) {
        return windows.aggregate(function);
    }

    public <A, V, R> SingleOutputStreamOperator<R> aggregate(
            AggregateFunction<T, A, V> function, ProcessAllWindowFunction<V, R, W> then) {
        return windows.aggregate(function, then, then::fire);
    }
}
