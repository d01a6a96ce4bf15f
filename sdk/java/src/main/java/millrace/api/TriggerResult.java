package millrace.api;

/** What a window does after a call of its trigger. */
public enum TriggerResult {
    CONTINUE,
    FIRE_AND_PURGE,
    FIRE,
    PURGE;

    public boolean isFire() {
        return this == FIRE || this == FIRE_AND_PURGE;
    }

    public boolean isPurge() {
        return this == PURGE || this == FIRE_AND_PURGE;
    }
}
