package millrace.api;

/** A function of a keyed stream and a broadcast stream. */
public abstract class KeyedBroadcastProcessFunction<KS, A, B, O> extends RichFunction {
    public abstract void processElement(A value, ReadOnlyContext context, Collector<O> out)
            throws Exception;

    public abstract void processBroadcastElement(B value, Context context, Collector<O> out)
            throws Exception;

    public void onTimer(long timestamp, OnTimerContext context, Collector<O> out)
            throws Exception {}

    final void handle(Scope scope) throws Exception {
        if (scope.isTimer()) {
            onTimer(scope.timestamp, new OnTimerContext(scope), scope.batch.collector());
        } else if (scope.cause.isEmpty()) {
            processElement(scope.record(), new ReadOnlyContext(scope), scope.batch.collector());
        } else {
            processBroadcastElement(scope.record(), new Context(scope), scope.batch.collector());
        }
    }

    /** The context of a broadcast record. */
    public final class Context extends RecordContext {
        Context(Scope scope) {
            super(scope);
        }

        public <K, V> BroadcastState<K, V> getBroadcastState(MapStateDescriptor<K, V> descriptor) {
            return scope.states.broadcast(descriptor);
        }
    }

    /** The context of a keyed record. */
    public class ReadOnlyContext extends KeyedContext<KS> {
        ReadOnlyContext(Scope scope) {
            super(scope);
        }

        public <K, V> ReadOnlyBroadcastState<K, V> getBroadcastState(
                MapStateDescriptor<K, V> descriptor) {
            return scope.states.broadcast(descriptor);
        }
    }

    /** The context of a timer. */
    public final class OnTimerContext extends ReadOnlyContext {
        OnTimerContext(Scope scope) {
            super(scope);
        }
    }
}
