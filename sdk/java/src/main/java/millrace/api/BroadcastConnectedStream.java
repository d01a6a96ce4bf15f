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
        return stream.plan.process(
                "coProcess",
                Plan.fields("of", stream.step, "with", broadcast.step, "isBroadcast", true),
                function,
                broadcast.states,
                function::handle);
    }

    public <K, R> SingleOutputStreamOperator<R> process(
            KeyedBroadcastProcessFunction<K, A, B, R> function) {
        if (!(stream instanceof KeyedStream<?, ?> keyed)) {
            throw new IllegalArgumentException(
                    "a KeyedBroadcastProcessFunction needs a keyed stream: call keyBy()");
        }
        return stream.plan.process(
                "processKeyed",
                Plan.fields("of", keyed.keyed, "broadcast", broadcast.step),
                function,
                broadcast.states,
                function::handle);
    }
}
