package millrace.api;

/** One window with all records of a key. */
public final class GlobalWindows {
    private GlobalWindows() {}

    /** For use with a trigger. Without one, the window fires when the input ends. */
    public static WindowAssigner<GlobalWindow> create() {
        return new WindowAssigner<>("endOfInput", Plan.fields());
    }

    /** The window fires when the input ends. */
    public static WindowAssigner<GlobalWindow> createWithEndOfStreamTrigger() {
        return create();
    }
}
