package millrace.api;

/** A function that can declare states. */
public abstract class RichFunction {
    RuntimeContext runtimeContext;

    /**
     * Declares the function's states, and prepares its fields. It runs with {@code main}: when the
     * job is submitted, and in each subtask. A function that gets records has seen its real
     * subtask.
     */
    public void open(OpenContext context) throws Exception {}

    public RuntimeContext getRuntimeContext() {
        if (runtimeContext == null) {
            throw new IllegalStateException("the function has no context yet: get it in open()");
        }
        return runtimeContext;
    }
}
