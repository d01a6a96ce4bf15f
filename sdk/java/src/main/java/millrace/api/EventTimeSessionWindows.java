package millrace.api;

import java.time.Duration;

/** Windows that end after a gap in event time without records. */
public final class EventTimeSessionWindows {
    private EventTimeSessionWindows() {}

    public static WindowAssigner<TimeWindow> withGap(Duration gap) {
        return WindowAssigner.session(gap, false);
    }

    public static <T> DynamicSessionWindows<T> withDynamicGap(
            SessionWindowTimeGapExtractor<T> gaps) {
        return new DynamicSessionWindows<>(gaps, false);
    }
}
