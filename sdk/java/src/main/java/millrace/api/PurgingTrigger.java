package millrace.api;

/** Makes a window drop its contents whenever a trigger fires. */
public final class PurgingTrigger {
    private PurgingTrigger() {}

    public static Trigger of(Trigger trigger) {
        return new Trigger(trigger.fires, trigger.every, true);
    }
}
