package millrace.api;

import java.time.Duration;

/** Fires at intervals of the wall clock. */
public final class ContinuousProcessingTimeTrigger {
    private ContinuousProcessingTimeTrigger() {}

    public static Trigger of(Duration interval) {
        return new Trigger(
                "processingTime", Plan.positive(interval.toMillis(), "an interval"), false);
    }
}
