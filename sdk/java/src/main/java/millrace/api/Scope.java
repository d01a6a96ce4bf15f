package millrace.api;

import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;

/**
 * The event that a process function is handling ({@code sdk/core/src/functions/keyed.rs}). Contexts
 * are views of it.
 */
final class Scope implements TimerService {
    final UnaryOperator<String> services;
    final States states;

    Batch batch;

    /** The key, the state that comes with it, and its text; null if the event has no key. */
    List<Object> key;

    Object record;
    Long timestamp;

    /**
     * Empty for a record of the first stream; otherwise "second", "broadcast", or the clock of a
     * timer.
     */
    String cause = "";

    /** Whether the function gets the pairs of a join. */
    boolean isAfterJoin;

    private Long keyIndex;
    private long watermark;
    private long now;
    private final List<Object> timers = new ArrayList<>();
    private final Map<Long, Object> written = new LinkedHashMap<>();

    /** {@code step} is the kind of the operator's step. */
    Scope(Plan plan, String step) {
        services = plan.services;
        states = new States(plan, this, step);
    }

    static long watermarkOf(Map<?, ?> input) {
        Object mark = input.get("watermark");
        return mark instanceof Long time ? time : mark == null ? Long.MIN_VALUE : Long.MAX_VALUE;
    }

    /** Handles the events of a call one by one. */
    void run(Batch batch, Batch.Step<Scope> handler) throws Exception {
        this.batch = batch;
        Map<?, ?> input = (Map<?, ?>) ValueReader.read(batch.input);
        Object keys = input.get("keys");
        watermark = watermarkOf(input);
        now = (Long) input.get("now");
        states.begin((List<?>) input.get("states"));
        timers.clear();
        written.clear();
        batch.out.append("{\"outputs\":");
        batch.<List<?>>each(
                input.get("events"),
                event -> {
                    keyIndex = (Long) event.get(0);
                    key = keyIndex == null ? null : Batch.item(keys, keyIndex.intValue());
                    record = event.get(1);
                    timestamp = (Long) event.get(2);
                    cause = event.size() > 3 ? (String) event.get(3) : "";
                    batch.record = record;
                    batch.open();
                    handler.accept(this);
                    batch.close();
                });
        key = null;
        states.flush();
        if (!timers.isEmpty()) {
            batch.out.append(",\"timers\":");
            batch.value(timers);
        }
        if (!written.isEmpty()) {
            batch.out.append(",\"states\":");
            batch.each(
                    new ArrayList<>(written.values()),
                    row -> batch.state(row, ValueWriter.Mode.STATE));
        }
        batch.out.append('}');
    }

    <T> T record() {
        return Batch.cast(record);
    }

    boolean isTimer() {
        return cause.equals("event") || cause.equals("processing");
    }

    /** Replaces the state that comes with the key. */
    void setKeyState(Object state) {
        key.set(1, state);
        written.put(keyIndex, Arrays.asList(keyIndex, state, true));
    }

    private void timer(String clock, long time, boolean isSet) {
        timers.add(List.of(keyIndex, clock, time, isSet));
    }

    @Override
    public long currentProcessingTime() {
        return now;
    }

    @Override
    public long currentWatermark() {
        return watermark;
    }

    @Override
    public void registerEventTimeTimer(long time) {
        timer("event", time, true);
    }

    @Override
    public void registerProcessingTimeTimer(long time) {
        timer("processing", time, true);
    }

    @Override
    public void deleteEventTimeTimer(long time) {
        timer("event", time, false);
    }

    @Override
    public void deleteProcessingTimeTimer(long time) {
        timer("processing", time, false);
    }
}
