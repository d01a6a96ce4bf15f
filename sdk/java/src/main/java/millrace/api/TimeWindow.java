package millrace.api;

/** A window from its start to just before its end, in milliseconds since 1970. */
public record TimeWindow(long start, long end) implements Window {
    public long getStart() {
        return start;
    }

    public long getEnd() {
        return end;
    }

    @Override
    public long maxTimestamp() {
        return end - 1;
    }
}
