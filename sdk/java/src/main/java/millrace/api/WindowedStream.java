package millrace.api;

import java.time.Duration;
import java.util.List;
import java.util.Map;

/** The records of each key, grouped in windows of the class {@code W}. */
public final class WindowedStream<T, K, W> implements Aggregations<T> {
    /** Calls a window function of any kind. */
    interface Firing<K, W, V> {
        void fire(K key, W window, List<V> elements, Batch batch) throws Exception;
    }

    /** Returns what a window function gets, from the core's key, window, state and records. */
    private interface Contents<V> {
        List<V> of(Batch batch, List<?> row) throws Exception;
    }

    private final Plan plan;
    private final TypeInformation<T> type;
    private final WindowAssigner<W> assigner;
    private final Map<String, Object> settings;

    WindowedStream(DataStream<T> stream, Map<String, Object> keyed, WindowAssigner<W> assigner) {
        plan = stream.plan;
        type = stream.type;
        this.assigner = assigner;
        settings = Plan.fields("of", keyed, "windows", assigner.described);
    }

    /** The wildcards let a {@code Trigger} without type arguments pass, and keep the stream's. */
    public WindowedStream<T, K, W> trigger(Trigger<?, ?> trigger) {
        if (assigner.isCounting()) {
            throw new IllegalArgumentException(
                    "a sliding count window has its own trigger: leave out trigger()");
        }
        if (assigner.merges() && !trigger.canMerge()) {
            throw new IllegalArgumentException(
                    "session windows merge, but their trigger cannot: override canMerge() and"
                            + " onMerge()");
        }
        settings.put("trigger", trigger.described(plan, assigner));
        return this;
    }

    /** Keeps a window after its end, and emits it again for each late record. */
    public WindowedStream<T, K, W> allowedLateness(Duration lateness) {
        return ifTimed("latenessMs", Plan.notNegative(lateness));
    }

    /** Sends records that are too late to a side output, instead of dropping them. */
    public WindowedStream<T, K, W> sideOutputLateData(OutputTag<T> tag) {
        return ifTimed("late", tag.getId());
    }

    /** No record is late for a count window. */
    private WindowedStream<T, K, W> ifTimed(String setting, Object value) {
        if (!assigner.isCounting()) {
            settings.put(setting, value);
        }
        return this;
    }

    /** Keeps all records of a window until it fires. */
    public <R> SingleOutputStreamOperator<R> process(ProcessWindowFunction<T, R, K, W> function) {
        return keep(function, function::fire);
    }

    /** Keeps all records of a window until it fires. */
    public <R> SingleOutputStreamOperator<R> apply(WindowFunction<T, R, K, W> function) {
        return keep(
                function,
                (key, window, elements, batch) ->
                        function.apply(key, window, elements, batch.collector()));
    }

    @Override
    public SingleOutputStreamOperator<T> reduce(ReduceFunction<T> function) {
        return this.<T>reduce(function, null, WindowedStream::emit).returns(type);
    }

    public <R> SingleOutputStreamOperator<R> reduce(
            ReduceFunction<T> function, ProcessWindowFunction<T, R, K, W> then) {
        return reduce(function, then, then::fire);
    }

    public <A, R> SingleOutputStreamOperator<R> aggregate(AggregateFunction<T, A, R> function) {
        return aggregate(function, null, WindowedStream::emit);
    }

    public <A, V, R> SingleOutputStreamOperator<R> aggregate(
            AggregateFunction<T, A, V> function, ProcessWindowFunction<V, R, K, W> then) {
        return aggregate(function, then, then::fire);
    }

    <R> SingleOutputStreamOperator<R> keep(Object function, Firing<K, W, T> firing) {
        return finish(
                Plan.fields(), Types.ANY, function, firing, (batch, row) -> Batch.item(row, 3));
    }

    <R> SingleOutputStreamOperator<R> reduce(
            ReduceFunction<T> function, Object then, Firing<K, W, T> firing) {
        refuseIfRich(function);
        return fold(
                new Fold<T, T, T>(
                        (batch, record) -> record, function::reduce, function, result -> result),
                type,
                then,
                firing);
    }

    <A, V, R> SingleOutputStreamOperator<R> aggregate(
            AggregateFunction<T, A, V> function, Object then, Firing<K, W, V> firing) {
        refuseIfRich(function);
        SharedDefaults defaults = new SharedDefaults();
        JoinFunction<Batch, T, A> first =
                (batch, record) -> {
                    A initial = function.createAccumulator();
                    if (batch.isChecked() && defaults.hasChangedPart(initial)) {
                        throw new IllegalStateException(
                                "createAccumulator() returned a shared object that another window"
                                        + " has changed: return a new object or a copy");
                    }
                    return function.add(record, initial);
                };

        return fold(
                new Fold<T, A, V>(
                        first,
                        (sum, record) -> function.add(record, sum),
                        function::merge,
                        function::getResult),
                Types.ANY,
                then,
                firing);
    }

    private static void refuseIfRich(Object function) {
        Operator.checkEndOfInput(function, "window");
        if (function instanceof RichFunction || function instanceof CheckpointedFunction) {
            throw new IllegalArgumentException(
                    "a function that folds a window is never opened: move that code to a"
                            + " ProcessWindowFunction, as the second argument");
        }
    }

    private <A, V, R> SingleOutputStreamOperator<R> fold(
            Fold<T, A, V> fold,
            TypeInformation<?> accumulator,
            Object then,
            Firing<K, W, V> firing) {
        // Flink calls merge() only for sessions, so other applications often leave it unfinished.
        Integer merge = assigner.merges() ? plan.register(fold::merge) : null;
        return finish(
                Plan.fields("fold", plan.register(fold::add), "merge", merge),
                Types.LIST(accumulator),
                then,
                firing,
                fold::result);
    }

    private <V, R> SingleOutputStreamOperator<R> finish(
            Map<String, Object> fields,
            TypeInformation<?> state,
            Object function,
            Firing<K, W, V> firing,
            Contents<V> contents) {
        fields.putAll(settings);
        return new Operator(plan, "window", fields)
                .storing(state, type, Types.ANY)
                .add(
                        function,
                        batch ->
                                batch.eachWindow(
                                        row -> fire(firing, contents.of(batch, row), row, batch)));
    }

    private <V> void fire(Firing<K, W, V> firing, List<V> elements, List<?> row, Batch batch)
            throws Exception {
        batch.record = elements;
        if (!elements.isEmpty()) {
            firing.fire(Batch.item(row, 0), assigner.window(row.get(1)), elements, batch);
        }
    }

    private static void emit(Object key, Object window, List<?> results, Batch batch) {
        batch.emit(results.get(0), null);
    }
}
