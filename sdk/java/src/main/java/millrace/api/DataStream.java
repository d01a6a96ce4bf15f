package millrace.api;

import millrace.values.Conversions;
import millrace.values.ValueReader;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** A stream of records. */
public class DataStream<T> {
    final Plan plan;

    /** The step that produces the records. */
    final int step;

    DataStream(Plan plan, int step) {
        this.plan = plan;
        this.step = step;
    }

    private <R> SingleOutputStreamOperator<R> then(
            String kind, Object function, Batch.Step<Batch> body) {
        int number = plan.register(body);
        plan.openWithoutStates(function);
        return plan.operator(kind, Plan.fields("of", step, "function", number));
    }

    public <R> SingleOutputStreamOperator<R> map(MapFunction<T, R> function) {
        return then(
                "map",
                function,
                batch -> batch.<T>eachRecord(record -> batch.value(function.map(record))));
    }

    public <R> SingleOutputStreamOperator<R> flatMap(FlatMapFunction<T, R> function) {
        return then(
                "flatMap",
                function,
                batch -> {
                    Collector<R> out = batch::value;
                    batch.<T>eachRecord(
                            record -> {
                                batch.open();
                                function.flatMap(record, out);
                                batch.close();
                            });
                });
    }

    public SingleOutputStreamOperator<T> filter(FilterFunction<T> function) {
        return then(
                "filter",
                function,
                batch -> batch.<T>eachRecord(record -> batch.value(function.filter(record))));
    }

    public <R> SingleOutputStreamOperator<R> process(ProcessFunction<T, R> function) {
        Scope scope = plan.openWithoutStates(function);
        return then(
                "process",
                null,
                batch ->
                        batch.eachRow(
                                row -> {
                                    scope.batch = batch;
                                    scope.timestamp = (Long) row.get(1);
                                    batch.record = row.get(0);
                                    function.processElement(
                                            Batch.item(row, 0),
                                            function.new Context(scope),
                                            batch.collector());
                                }));
    }

    public <K> KeyedStream<T, K> keyBy(KeySelector<T, K> selector) {
        return new KeyedStream<>(
                plan,
                step,
                plan.register(
                        batch ->
                                batch.<T>eachRecord(record -> batch.key(selector.getKey(record)))));
    }

    public SingleOutputStreamOperator<T> assignTimestampsAndWatermarks(
            WatermarkStrategy<T> strategy) {
        if (strategy.delayMs == null) {
            throw new IllegalArgumentException(
                    "noWatermarks() assigns nothing: leave out this call");
        }
        Integer function =
                strategy.assigner == null
                        ? null
                        : plan.register(
                                batch ->
                                        batch.<T>eachRecord(
                                                record ->
                                                        batch.value(
                                                                strategy.assigner.extractTimestamp(
                                                                        record, Long.MIN_VALUE))));
        return plan.operator(
                "timestamps",
                Plan.fields(
                        "of",
                        step,
                        "function",
                        function,
                        "delayMs",
                        strategy.delayMs,
                        "idleMs",
                        strategy.idleMs));
    }

    @SafeVarargs
    public final DataStream<T> union(DataStream<T>... others) {
        List<Integer> steps = new ArrayList<>(List.of(step));
        for (DataStream<T> other : others) {
            steps.add(other.step);
        }
        return plan.operator("union", Plan.fields("of", steps));
    }

    public <B> ConnectedStreams<T, B> connect(DataStream<B> other) {
        return new ConnectedStreams<>(this, other);
    }

    public <B> BroadcastConnectedStream<T, B> connect(BroadcastStream<B> other) {
        return new BroadcastConnectedStream<>(this, other);
    }

    /** Pairs the records of two streams that have the same key and window. */
    public <B> JoinedStreams<T, B> join(DataStream<B> other) {
        return new JoinedStreams<>(this, other);
    }

    /** Groups the records of two streams by key and window. */
    public <B> JoinedStreams<T, B> coGroup(DataStream<B> other) {
        return join(other);
    }

    /** Sends each record to all subtasks of a function that keeps these broadcast states. */
    public BroadcastStream<T> broadcast(MapStateDescriptor<?, ?>... states) {
        return new BroadcastStream<>(step, List.of(states));
    }

    /** Sends each record to all subtasks of the next operator. */
    public DataStream<T> broadcast() {
        return partition("broadcast");
    }

    /** Spreads the records evenly over the subtasks of the next operator. */
    public DataStream<T> rebalance() {
        return partition("rebalance");
    }

    /** Spreads each subtask's records over a few subtasks of the next operator. */
    public DataStream<T> rescale() {
        return partition("rescale");
    }

    public DataStream<T> shuffle() {
        return partition("shuffle");
    }

    /** Sends all records to the first subtask of the next operator. */
    public DataStream<T> global() {
        return partition("global");
    }

    private DataStream<T> partition(String how) {
        return plan.operator("partition", Plan.fields("of", step, "how", how));
    }

    /** Looks up each record in an HTTP service, many at a time: Flink's {@code AsyncDataStream}. */
    public SingleOutputStreamOperator<Answer> lookup(HttpLookup lookup) {
        int first =
                plan.add(
                        "lookup",
                        Plan.fields(
                                "of", step, "options", lookup.options, "records", lookup.records));
        DataStream<Answer> answers =
                new DataStream<Object>(plan, first)
                        .map(answer -> Conversions.convert(answer, Answer.class));
        return new SingleOutputStreamOperator<>(plan, first, answers.step);
    }

    /**
     * Looks up each record in a table, many at a time. Records and rows come back as JSON, which is
     * converted to the two classes.
     */
    public <R> SingleOutputStreamOperator<LookupResult<T, R>> lookup(
            PostgresLookup lookup, Class<T> inputType, Class<R> rowType) {
        int first =
                plan.add(
                        "lookup",
                        Plan.fields(
                                "of",
                                step,
                                "connector",
                                "postgres-lookup",
                                "options",
                                lookup.options,
                                "records",
                                "json"));
        DataStream<Object> results =
                new DataStream<>(plan, first)
                        .then(
                                "map",
                                null,
                                batch ->
                                        batch.<Map<?, ?>>each(
                                                ValueReader.readUnrounded(batch.input),
                                                json ->
                                                        batch.value(
                                                                LookupResult.convert(
                                                                        json, inputType,
                                                                        rowType))));
        return new SingleOutputStreamOperator<>(plan, first, results.step);
    }

    public DataStreamSink sinkTo(Sink<? super T> sink) {
        return new DataStreamSink(
                plan.operator(
                        "sink",
                        Plan.fields(
                                "of",
                                step,
                                "connector",
                                sink.connector,
                                "function",
                                sink.register(plan),
                                "options",
                                sink.options,
                                "records",
                                sink.format.records)));
    }

    /** Writes each record's {@code toString()} to the log of its TaskManager. */
    public DataStreamSink print() {
        return map(record -> String.valueOf(record)).sinkTo(Sink.of("print", Format.text()));
    }
}
