package millrace.api;

/** The one window that has all records of a key. */
public record GlobalWindow() implements Window {
    @Override
    public long maxTimestamp() {
        return Long.MAX_VALUE;
    }
}
