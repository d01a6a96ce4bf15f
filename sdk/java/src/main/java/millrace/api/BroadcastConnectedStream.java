package millrace.api;

/** A stream that is connected with a broadcast stream. */
public final class BroadcastConnectedStream<A, B> {
    private final DataStream<A> stream;
    private final BroadcastStream<B> broadcast;

    BroadcastConnectedStream(DataStream<A> stream, BroadcastStream<B> broadcast) {
        this.stream = stream;
        this.broadcast = broadcast;
    }

    public <R> SingleOutputStreamOperator<R> process(BroadcastProcessFunction<A, B, R> function) {
        if (stream instanceof KeyedStream) {
            throw new IllegalArgumentException(
                    "a keyed stream needs a KeyedBroadcastProcessFunction");
        }
        return new Operator(
                        stream.plan,
                        "coProcess",
                        Plan.fields(
                                "of", stream.input(), "with", broadcast.step, "isBroadcast", true))
                .broadcasting(broadcast.states)
                .handle(function, function::handle);
    }

    public <K, R> SingleOutputStreamOperator<R> process(
            KeyedBroadcastProcessFunction<K, A, B, R> function) {
        if (!(stream instanceof KeyedStream<?, ?> keyed)) {
            throw new IllegalArgumentException(
                    "a KeyedBroadcastProcessFunction needs a keyed stream: call keyBy()");
        }
        return new Operator(
                        stream.plan,
                        "processKeyed",
                        Plan.fields("of", keyed.keyed, "broadcast", broadcast.step))
                .broadcasting(broadcast.states)
                .handle(function, function::handle);
    }
}
