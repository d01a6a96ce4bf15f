package millrace.api;

import java.time.Duration;

/** Windows of event time that overlap. */
public final class SlidingEventTimeWindows {
    private SlidingEventTimeWindows() {}

    public static WindowAssigner<TimeWindow> of(Duration size, Duration slide) {
        return of(size, slide, Duration.ZERO);
    }

    public static WindowAssigner<TimeWindow> of(Duration size, Duration slide, Duration offset) {
        return WindowAssigner.sliding(size, slide, offset, false);
    }
}
