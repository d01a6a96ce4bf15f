package millrace.api;

import java.time.Duration;

/** Consecutive windows of the wall clock that do not overlap. */
public final class TumblingProcessingTimeWindows {
    private TumblingProcessingTimeWindows() {}

    public static WindowAssigner<TimeWindow> of(Duration size) {
        return of(size, Duration.ZERO);
    }

    public static WindowAssigner<TimeWindow> of(Duration size, Duration offset) {
        return WindowAssigner.tumbling(size, offset, true);
    }
}
