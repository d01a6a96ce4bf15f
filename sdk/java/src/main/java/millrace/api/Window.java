package millrace.api;

/** A {@link TimeWindow} or the {@link GlobalWindow}. */
public interface Window {
    /** Returns the latest time that belongs to the window. */
    long maxTimestamp();
}
