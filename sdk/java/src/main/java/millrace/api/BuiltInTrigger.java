package millrace.api;

import java.util.Map;

/** A trigger that runs in the core, so no other trigger but {@link PurgingTrigger} can wrap it. */
public abstract class BuiltInTrigger<W extends Window> extends Trigger<Object, W> {
    private final String fires;
    private final long every;

    BuiltInTrigger(String fires, long every) {
        this.fires = fires;
        this.every = every;
    }

    @Override
    final Map<String, Object> described(Plan plan, WindowAssigner<?> assigner) {
        return Plan.fields("fires", Plan.fields(fires, every), "purges", false);
    }

    @Override
    public final boolean canMerge() {
        return true;
    }

    @Override
    public final TriggerResult onElement(
            Object element, long timestamp, W window, TriggerContext context) {
        throw refusal();
    }

    @Override
    public final TriggerResult onProcessingTime(long time, W window, TriggerContext context) {
        throw refusal();
    }

    @Override
    public final TriggerResult onEventTime(long time, W window, TriggerContext context) {
        throw refusal();
    }

    @Override
    public final void onMerge(W window, OnMergeContext context) {
        throw refusal();
    }

    @Override
    public final void clear(W window, TriggerContext context) {
        throw refusal();
    }

    private UnsupportedOperationException refusal() {
        return new UnsupportedOperationException(
                getClass().getName()
                        + " cannot be called by another trigger: count or set timers in your own");
    }
}
