package millrace.api;

/** A function of two streams without keys. */
public abstract class CoProcessFunction<A, B, O> extends RichFunction {
    public abstract void processElement1(A value, Context context, Collector<O> out)
            throws Exception;

    public abstract void processElement2(B value, Context context, Collector<O> out)
            throws Exception;

    final void handle(Scope scope) throws Exception {
        if (scope.cause.isEmpty()) {
            processElement1(scope.record(), new Context(scope), scope.batch.collector());
        } else {
            processElement2(scope.record(), new Context(scope), scope.batch.collector());
        }
    }

    /** The context of a record. */
    public final class Context extends RecordContext {
        Context(Scope scope) {
            super(scope);
        }
    }
}
