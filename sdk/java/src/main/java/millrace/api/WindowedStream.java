package millrace.api;

import java.time.Duration;
import java.util.List;
import java.util.Map;

/** The records of each key, grouped in windows of the class {@code W}. */
public final class WindowedStream<T, K, W> {
    private final Plan plan;
    private final WindowAssigner<W> assigner;
    private final Map<String, Object> settings;

    WindowedStream(KeyedStream<T, K> stream, WindowAssigner<W> assigner) {
        this.plan = stream.plan;
        this.assigner = assigner;
        settings = Plan.fields("of", stream.keyed, "windows", assigner.described);
    }

    public WindowedStream<T, K, W> trigger(Trigger trigger) {
        settings.put(
                "trigger",
                Plan.fields(
                        "fires",
                        Plan.fields(trigger.fires, trigger.every),
                        "purges",
                        trigger.purges));
        return this;
    }

    /** Keeps a window after its end, and emits it again for each late record. */
    public WindowedStream<T, K, W> allowedLateness(Duration lateness) {
        settings.put("latenessMs", Plan.notNegative(lateness));
        return this;
    }

    /** Sends records that are too late to a side output, instead of dropping them. */
    public WindowedStream<T, K, W> sideOutputLateData(OutputTag<T> tag) {
        settings.put("late", tag.getId());
        return this;
    }

    /** Keeps all records of a window until it fires. */
    public <R> SingleOutputStreamOperator<R> process(ProcessWindowFunction<T, R, K, W> function) {
        return finish(Plan.fields(), function, (batch, row) -> Batch.item(row, 3));
    }

    public SingleOutputStreamOperator<T> sum(int field) {
        return reduce(new Sum<>(field));
    }

    public SingleOutputStreamOperator<T> reduce(ReduceFunction<T> function) {
        return reduce(function, new Unchanged<>());
    }

    public <R> SingleOutputStreamOperator<R> reduce(
            ReduceFunction<T> function, ProcessWindowFunction<T, R, K, W> then) {
        return fold(
                new Fold<T, T, T>(record -> record, function::reduce, function, result -> result),
                then);
    }

    public <A, R> SingleOutputStreamOperator<R> aggregate(AggregateFunction<T, A, R> function) {
        return aggregate(function, new Unchanged<>());
    }

    public <A, V, R> SingleOutputStreamOperator<R> aggregate(
            AggregateFunction<T, A, V> function, ProcessWindowFunction<V, R, K, W> then) {
        return fold(
                new Fold<T, A, V>(
                        record -> function.add(record, function.createAccumulator()),
                        (sum, record) -> function.add(record, sum),
                        function::merge,
                        function::getResult),
                then);
    }

    private <A, V, R> SingleOutputStreamOperator<R> fold(
            Fold<T, A, V> fold, ProcessWindowFunction<V, R, K, W> then) {
        // Flink calls merge() only for sessions, so other applications often leave it unfinished.
        Integer merge = assigner.merges() ? plan.register(fold::merge) : null;
        return finish(
                Plan.fields("fold", plan.register(fold::add), "merge", merge), then, fold::result);
    }

    /** Returns what a window function gets, from the core's key, window, state and records. */
    private interface Contents<V> {
        List<V> of(Batch batch, List<?> row) throws Exception;
    }

    private <V, R> SingleOutputStreamOperator<R> finish(
            Map<String, Object> fields,
            ProcessWindowFunction<V, R, K, W> function,
            Contents<V> contents) {
        fields.putAll(settings);
        fields.put(
                "function",
                plan.register(
                        batch ->
                                batch.eachRow(
                                        row -> {
                                            List<V> elements = contents.of(batch, row);
                                            batch.record = elements;
                                            if (!elements.isEmpty()) {
                                                function.process(
                                                        Batch.item(row, 0),
                                                        function
                                                        .new Context(
                                                                assigner.window(row.get(1)), batch),
                                                        elements,
                                                        batch.collector());
                                            }
                                        })));
        return plan.operator("window", fields);
    }

    private final class Unchanged<V> extends ProcessWindowFunction<V, V, K, W> {
        @Override
        public void process(K key, Context context, Iterable<V> elements, Collector<V> out) {
            elements.forEach(out::collect);
        }
    }
}
