package millrace.api;

/** Fires each time a window has received a fixed number of records. */
public final class CountTrigger {
    private CountTrigger() {}

    public static Trigger of(long count) {
        return new Trigger("count", Plan.positive(Math.toIntExact(count), "a count"), false);
    }
}
