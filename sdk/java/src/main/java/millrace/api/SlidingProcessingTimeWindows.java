package millrace.api;

import java.time.Duration;

/** Windows of the wall clock that overlap. */
public final class SlidingProcessingTimeWindows {
    private SlidingProcessingTimeWindows() {}

    public static WindowAssigner<TimeWindow> of(Duration size, Duration slide) {
        return of(size, slide, Duration.ZERO);
    }

    public static WindowAssigner<TimeWindow> of(Duration size, Duration slide, Duration offset) {
        return WindowAssigner.sliding(size, slide, offset, true);
    }
}
