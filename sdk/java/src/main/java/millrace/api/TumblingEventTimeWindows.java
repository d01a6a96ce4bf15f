package millrace.api;

import java.time.Duration;

/** Consecutive windows of event time that do not overlap. */
public final class TumblingEventTimeWindows {
    private TumblingEventTimeWindows() {}

    public static WindowAssigner<TimeWindow> of(Duration size) {
        return of(size, Duration.ZERO);
    }

    public static WindowAssigner<TimeWindow> of(Duration size, Duration offset) {
        return WindowAssigner.tumbling(size, offset, false);
    }
}
