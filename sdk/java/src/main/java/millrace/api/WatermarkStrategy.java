package millrace.api;

import java.time.Duration;
import java.util.Objects;

/** How records get their event time, and how far out of order they may be. */
@FunctionalInterface
public interface WatermarkStrategy<T> extends WatermarkGeneratorSupplier<T> {
    static <T> WatermarkStrategy<T> noWatermarks() {
        return new Watermarks<>(null, null, null, null);
    }

    static <T> WatermarkStrategy<T> forMonotonousTimestamps() {
        return forBoundedOutOfOrderness(Duration.ZERO);
    }

    static <T> WatermarkStrategy<T> forBoundedOutOfOrderness(Duration delay) {
        return new Watermarks<>(Plan.notNegative(delay), null, null, null);
    }

    /**
     * In {@code fromSource}, each batch gets a new generator, since the next one may come from
     * another split. One that has to remember earlier batches belongs in {@code
     * assignTimestampsAndWatermarks}.
     */
    static <T> WatermarkStrategy<T> forGenerator(WatermarkGeneratorSupplier<T> generators) {
        return new Watermarks<>(null, Objects.requireNonNull(generators), null, null);
    }

    /** Without this, records keep the timestamps of their source, such as Kafka's. */
    default WatermarkStrategy<T> withTimestampAssigner(TimestampAssigner<T> assigner) {
        Watermarks<T> before = Watermarks.of(this);
        return new Watermarks<>(before.delayMs(), before.generators(), before.idleMs(), assigner);
    }

    /** Keeps a subtask without records from holding back the watermark. */
    default WatermarkStrategy<T> withIdleness(Duration timeout) {
        Watermarks<T> before = Watermarks.of(this);
        return new Watermarks<>(
                before.delayMs(),
                before.generators(),
                Plan.positive(timeout.toMillis(), "a timeout"),
                before.assigner());
    }
}
