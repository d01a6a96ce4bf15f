package millrace.api;

/** Two streams that one function handles. */
public final class ConnectedStreams<A, B> {
    private final DataStream<A> first;
    private final DataStream<B> second;

    ConnectedStreams(DataStream<A> first, DataStream<B> second) {
        this.first = first;
        this.second = second;
    }

    public <K> ConnectedStreams<A, B> keyBy(KeySelector<A, K> ofFirst, KeySelector<B, K> ofSecond) {
        return new ConnectedStreams<>(first.keyBy(ofFirst), second.keyBy(ofSecond));
    }

    public <R> SingleOutputStreamOperator<R> map(CoMapFunction<A, B, R> function) {
        return handle(
                function,
                scope ->
                        scope.batch.emit(
                                scope.cause.isEmpty()
                                        ? function.map1(scope.record())
                                        : function.map2(scope.record()),
                                null));
    }

    public <R> SingleOutputStreamOperator<R> flatMap(CoFlatMapFunction<A, B, R> function) {
        return handle(
                function,
                scope -> {
                    if (scope.cause.isEmpty()) {
                        function.flatMap1(scope.record(), scope.batch.collector());
                    } else {
                        function.flatMap2(scope.record(), scope.batch.collector());
                    }
                });
    }

    public <R> SingleOutputStreamOperator<R> process(CoProcessFunction<A, B, R> function) {
        return handle(function, function::handle);
    }

    public <K, R> SingleOutputStreamOperator<R> process(
            KeyedCoProcessFunction<K, A, B, R> function) {
        if (!(first instanceof KeyedStream && second instanceof KeyedStream)) {
            throw new IllegalArgumentException(
                    "a KeyedCoProcessFunction needs two keyed streams: call keyBy()");
        }
        return handle(function, function::handle);
    }

    private <R> SingleOutputStreamOperator<R> handle(Object function, Batch.Step<Scope> handler) {
        if (first instanceof KeyedStream<?, ?> a && second instanceof KeyedStream<?, ?> b) {
            return new Operator(
                            first.plan, "processKeyed", Plan.fields("of", a.keyed, "with", b.keyed))
                    .handle(function, handler);
        }
        return new Operator(
                        first.plan,
                        "coProcess",
                        Plan.fields("of", first.input(), "with", second.input()))
                .handle(function, handler);
    }
}
