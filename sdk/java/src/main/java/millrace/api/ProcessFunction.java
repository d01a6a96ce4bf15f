package millrace.api;

/** A function with timestamps and side outputs. */
public abstract class ProcessFunction<I, O> extends RichFunction {
    public abstract void processElement(I value, Context context, Collector<O> out)
            throws Exception;

    /** The context of a record. */
    public final class Context extends RecordContext {
        Context(Scope scope) {
            super(scope);
        }
    }
}
