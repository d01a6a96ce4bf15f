package millrace.api;

/** A function of two streams with the same keys, which share states and timers. */
public abstract class KeyedCoProcessFunction<K, A, B, O> extends RichFunction {
    public abstract void processElement1(A value, Context context, Collector<O> out)
            throws Exception;

    public abstract void processElement2(B value, Context context, Collector<O> out)
            throws Exception;

    public void onTimer(long timestamp, OnTimerContext context, Collector<O> out)
            throws Exception {}

    final void handle(Scope scope) throws Exception {
        if (scope.isTimer()) {
            onTimer(scope.timestamp, new OnTimerContext(scope), scope.batch.collector());
        } else if (scope.cause.isEmpty()) {
            processElement1(scope.record(), new Context(scope), scope.batch.collector());
        } else {
            processElement2(scope.record(), new Context(scope), scope.batch.collector());
        }
    }

    /** The context of a record. */
    public class Context extends KeyedContext<K> {
        Context(Scope scope) {
            super(scope);
        }
    }

    /** The context of a timer. */
    public final class OnTimerContext extends Context {
        OnTimerContext(Scope scope) {
            super(scope);
        }
    }
}
