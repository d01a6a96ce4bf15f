package millrace.api;

import java.time.Duration;
import java.util.List;
import java.util.Objects;

/** What {@link SourceReader#poll} has read, and the offset at which to resume after it. */
public final class Polled<T> {
    final List<? extends T> records;
    final String offset;
    final String status;

    /** Null for the host's default. */
    final Long waitMs;

    private Polled(List<? extends T> records, String offset, String status, Long waitMs) {
        this.records = Objects.requireNonNull(records, "the records are null: give an empty list");
        this.offset =
                Objects.requireNonNull(
                        offset, "the offset is null: with no new records, return poll()'s offset");
        this.status = status;
        this.waitMs = waitMs;
    }

    /** More records may be ready, so the split is polled again at once. */
    public static <T> Polled<T> more(List<? extends T> records, String offset) {
        return new Polled<>(records, offset, "more", null);
    }

    /** No further records are ready, so the split is polled again after a short pause. */
    public static <T> Polled<T> idle(List<? extends T> records, String offset) {
        return new Polled<>(records, offset, "idle", null);
    }

    /** No further records are ready, so the split is polled again after this pause. */
    public static <T> Polled<T> idle(List<? extends T> records, String offset, Duration pause) {
        long waitMs = Math.min(Plan.notNegative(pause), Integer.MAX_VALUE);
        return new Polled<>(records, offset, "idle", waitMs);
    }

    /** The split ends with these records. */
    public static <T> Polled<T> finished(List<? extends T> records, String offset) {
        return new Polled<>(records, offset, "finished", null);
    }
}
