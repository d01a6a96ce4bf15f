package millrace.api;

import millrace.values.Copies;

import java.util.List;
import java.util.Map;

/** A stream whose records have keys. Its functions have states and timers for each key. */
public final class KeyedStream<T, K> extends DataStream<T> {
    /** The step and the key selector, for the plan. */
    final Map<String, Object> keyed;

    KeyedStream(Plan plan, int step, int selector) {
        super(plan, step);
        keyed = Plan.fields("of", step, "by", selector);
    }

    private <R> SingleOutputStreamOperator<R> handle(Object function, Batch.Step<Scope> handler) {
        return plan.process("processKeyed", Plan.fields("of", keyed), function, List.of(), handler);
    }

    public <R> SingleOutputStreamOperator<R> process(KeyedProcessFunction<K, T, R> function) {
        return handle(function, function::handle);
    }

    @Override
    public <R> SingleOutputStreamOperator<R> process(ProcessFunction<T, R> function) {
        return handle(
                function,
                scope ->
                        function.processElement(
                                scope.record(),
                                function.new Context(scope),
                                scope.batch.collector()));
    }

    @Override
    public <R> SingleOutputStreamOperator<R> map(MapFunction<T, R> function) {
        return handle(function, scope -> scope.batch.emit(function.map(scope.record()), null));
    }

    @Override
    public <R> SingleOutputStreamOperator<R> flatMap(FlatMapFunction<T, R> function) {
        return handle(function, scope -> function.flatMap(scope.record(), scope.batch.collector()));
    }

    @Override
    public SingleOutputStreamOperator<T> filter(FilterFunction<T> function) {
        return handle(
                function,
                scope -> {
                    if (function.filter(scope.record())) {
                        scope.batch.emit(scope.record, null);
                    }
                });
    }

    /** Emits the result so far after every record. */
    public SingleOutputStreamOperator<T> reduce(ReduceFunction<T> function) {
        return handle(
                null,
                scope -> {
                    T before = Batch.item(scope.key, 1);
                    T after =
                            before == null
                                    ? scope.record()
                                    : function.reduce(before, scope.record());
                    // The function may keep its result, and change it for another key.
                    scope.setKeyState(Copies.of(after));
                    scope.batch.emit(after, null);
                });
    }

    /** Emits the sum so far of a field of tuples after every record. */
    public SingleOutputStreamOperator<T> sum(int field) {
        return reduce(new Sum<>(field));
    }

    public <W> WindowedStream<T, K, W> window(WindowAssigner<W> assigner) {
        return new WindowedStream<>(this, assigner);
    }

    /** Groups the records of a key in windows of a fixed count. */
    public WindowedStream<T, K, GlobalWindow> countWindow(long size) {
        return window(GlobalWindows.create()).trigger(PurgingTrigger.of(CountTrigger.of(size)));
    }

    /** Pairs records with the same key whose times are close. */
    public <B> IntervalJoin<T, B> intervalJoin(KeyedStream<B, K> other) {
        return new IntervalJoin<>(this, other);
    }
}
