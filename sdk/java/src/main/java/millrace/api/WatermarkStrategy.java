package millrace.api;

import java.time.Duration;

/** How records get their event time, and how far out of order they may be. */
public final class WatermarkStrategy<T> {
    /** Null if there are no watermarks. */
    final Long delayMs;

    final Long idleMs;
    final TimestampAssigner<T> assigner;

    private WatermarkStrategy(Long delayMs, Long idleMs, TimestampAssigner<T> assigner) {
        this.delayMs = delayMs;
        this.idleMs = idleMs;
        this.assigner = assigner;
    }

    public static <T> WatermarkStrategy<T> noWatermarks() {
        return new WatermarkStrategy<>(null, null, null);
    }

    public static <T> WatermarkStrategy<T> forMonotonousTimestamps() {
        return forBoundedOutOfOrderness(Duration.ZERO);
    }

    public static <T> WatermarkStrategy<T> forBoundedOutOfOrderness(Duration delay) {
        return new WatermarkStrategy<>(Plan.notNegative(delay), null, null);
    }

    /** Without this, records keep the timestamps of their source, such as Kafka's. */
    public WatermarkStrategy<T> withTimestampAssigner(TimestampAssigner<T> assigner) {
        if (delayMs == null) {
            throw new IllegalStateException(
                    "timestamps need watermarks: begin with forBoundedOutOfOrderness()");
        }
        return new WatermarkStrategy<>(delayMs, idleMs, assigner);
    }

    /** Keeps a subtask without records from holding back the watermark. */
    public WatermarkStrategy<T> withIdleness(Duration timeout) {
        return new WatermarkStrategy<>(
                delayMs, Plan.positive(timeout.toMillis(), "a timeout"), assigner);
    }
}
