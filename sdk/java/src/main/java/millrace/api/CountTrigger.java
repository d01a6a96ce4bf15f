package millrace.api;

/** Fires after every so many records. */
public final class CountTrigger {
    private CountTrigger() {}

    public static Trigger of(long count) {
        return new Trigger("count", Plan.positive(Math.toIntExact(count), "a count"), false);
    }
}
