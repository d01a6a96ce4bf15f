package millrace.api;

import java.time.Duration;

/** Fires at intervals of event time. */
public final class ContinuousEventTimeTrigger {
    private ContinuousEventTimeTrigger() {}

    public static Trigger of(Duration interval) {
        return new Trigger("eventTime", Plan.positive(interval.toMillis(), "an interval"), false);
    }
}
