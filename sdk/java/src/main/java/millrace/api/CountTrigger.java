package millrace.api;

/** Fires each time a window has received a fixed number of records. */
public final class CountTrigger<W extends Window> extends BuiltInTrigger<W> {
    private CountTrigger(long count) {
        super("count", Plan.positive(Math.toIntExact(count), "a count"));
    }

    public static <W extends Window> CountTrigger<W> of(long count) {
        return new CountTrigger<>(count);
    }
}
