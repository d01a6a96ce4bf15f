package millrace.api;

import java.time.Duration;

/** Windows that end after a gap in the wall clock without records. */
public final class ProcessingTimeSessionWindows {
    private ProcessingTimeSessionWindows() {}

    public static WindowAssigner<TimeWindow> withGap(Duration gap) {
        return WindowAssigner.session(gap, true);
    }

    public static <T> DynamicSessionWindows<T> withDynamicGap(
            SessionWindowTimeGapExtractor<T> gaps) {
        return new DynamicSessionWindows<>(gaps, true);
    }
}
