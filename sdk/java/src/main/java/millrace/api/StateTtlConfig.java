package millrace.api;

import java.time.Duration;

/** Lets each entry of a state expire some time after it was last written. */
public final class StateTtlConfig {
    final long ttlMs;

    private StateTtlConfig(long ttlMs) {
        this.ttlMs = ttlMs;
    }

    public static Builder newBuilder(Duration ttl) {
        return () -> new StateTtlConfig(Plan.positive(ttl.toMillis(), "a time to live"));
    }

    /** Has no further settings. */
    public interface Builder {
        StateTtlConfig build();
    }
}
