package millrace.api;

import java.util.Map;

/** Makes a window drop its contents whenever a trigger fires. */
public final class PurgingTrigger<T, W extends Window> extends Trigger<T, W> {
    private final Trigger<T, W> inner;

    private PurgingTrigger(Trigger<T, W> inner) {
        this.inner = inner;
    }

    public static <T, W extends Window> PurgingTrigger<T, W> of(Trigger<T, W> trigger) {
        return new PurgingTrigger<>(trigger);
    }

    @Override
    Map<String, Object> described(Plan plan, WindowAssigner<?> assigner) {
        Map<String, Object> described = inner.described(plan, assigner);
        described.put("purges", true);
        return described;
    }

    private static TriggerResult purging(TriggerResult result) {
        return result == TriggerResult.FIRE ? TriggerResult.FIRE_AND_PURGE : result;
    }

    @Override
    public TriggerResult onElement(T element, long timestamp, W window, TriggerContext context)
            throws Exception {
        return purging(inner.onElement(element, timestamp, window, context));
    }

    @Override
    public TriggerResult onProcessingTime(long time, W window, TriggerContext context)
            throws Exception {
        return purging(inner.onProcessingTime(time, window, context));
    }

    @Override
    public TriggerResult onEventTime(long time, W window, TriggerContext context) throws Exception {
        return purging(inner.onEventTime(time, window, context));
    }

    @Override
    public boolean canMerge() {
        return inner.canMerge();
    }

    @Override
    public void onMerge(W window, OnMergeContext context) throws Exception {
        inner.onMerge(window, context);
    }

    @Override
    public void clear(W window, TriggerContext context) throws Exception {
        inner.clear(window, context);
    }
}
