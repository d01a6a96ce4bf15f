package millrace.api;

/** A function with states and timers for each key. */
public abstract class KeyedProcessFunction<K, I, O> extends RichFunction {
    public abstract void processElement(I value, Context context, Collector<O> out)
            throws Exception;

    public void onTimer(long timestamp, OnTimerContext context, Collector<O> out)
            throws Exception {}

    final void handle(Scope scope) throws Exception {
        if (scope.isTimer()) {
            onTimer(scope.timestamp, new OnTimerContext(scope), scope.batch.collector());
        } else {
            processElement(scope.record(), new Context(scope), scope.batch.collector());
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
