package millrace.api;

import millrace.values.ValueReader;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The event that a process function is handling ({@code sdk/core/PROTOCOL.md}). Contexts are views
 * of it.
 */
final class Scope implements TimerService {
    final Services services;
    final States states;

    Batch batch;

    final boolean isEdition2027;
    final KeyCache cache = new KeyCache();

    /** The value states to which the current event has given another object. */
    final ArrayList<StoredValue.Slot> replaced = new ArrayList<>();

    /** Null if the event has no key. */
    KeyEntry key;

    Object record;
    Long timestamp;

    /**
     * Empty for a record of the first stream; otherwise "second", "broadcast", "end", or the clock
     * of a timer.
     */
    String cause = "";

    /** Whether the function gets the pairs of a join. */
    boolean isAfterJoin;

    final StateWatch watch = new StateWatch();

    private long watermark;
    private long now;
    private final List<Object> timers = new ArrayList<>();

    /**
     * The call has to end before a timer at this time, because a handler has changed what fires
     * from then on. Null if none has.
     */
    private Long stopAt;

    /** {@code step} is the kind of the operator's step. */
    Scope(Plan plan, String step) {
        services = plan.services;
        isEdition2027 = plan.application.isEdition2027;
        states = new States(plan, this, step);
    }

    static long watermarkOf(Map<?, ?> input) {
        Object mark = input.get("watermark");
        return mark instanceof Long time ? time : mark == null ? Long.MIN_VALUE : Long.MAX_VALUE;
    }

    /** Handles the events of a call one by one. */
    void run(Batch batch, Object function, Batch.Step<Scope> handler) throws Exception {
        this.batch = batch;
        Map<?, ?> header = batch.fieldsBefore("keys");
        watermark = watermarkOf(header);
        now = (Long) header.get("now");
        states.begin((List<?>) header.get("states"));
        timers.clear();
        stopAt = null;

        cache.addAll(batch.in);
        batch.fieldsBefore("events");

        int handled = 0;
        boolean endsEarly = false;
        try (Chain chain = new Chain(batch, header, true)) {
            while (batch.in.hasItem(']')) {
                readEvent(batch.in);
                if (stopAt != null && timestamp >= stopAt) {
                    endsEarly = true;
                    break;
                }

                handled++;
                batch.record = record;
                chain.inputTime = timestamp == null ? Long.MIN_VALUE : timestamp;
                handleEvent(function, handler);
                chain.nextInput();
            }
            chain.finish();
        }

        key = null;
        if (handled > 0) {
            states.snapshot();
        }
        if (endsEarly) {
            batch.field("handled").append(handled);
        }
        finishReply(header);
    }

    private void handleEvent(Object function, Batch.Step<Scope> handler) throws Exception {
        if (isEdition2027) {
            watch.beforeEvent(key, batch.isChecked());
        }

        if (cause.equals("end")) {
            endInput(function);
        } else {
            handler.accept(this);
        }
        while (!replaced.isEmpty()) {
            replaced.remove(replaced.size() - 1).detach();
        }

        if (isEdition2027) {
            watch.afterEvent(key);
        }
    }

    private void readEvent(ValueReader in) {
        in.expect('[');
        key = in.value() instanceof Long index ? cache.entries.get(index.intValue()) : null;
        in.expect(',');
        record = in.value();
        in.expect(',');
        timestamp = (Long) in.value();

        cause = "";
        while (in.hasItem(']')) {
            cause = in.string();
        }
    }

    private void endInput(Object function) throws Exception {
        if (function instanceof KeyedEndOfInput<?, ?> keyed) {
            keyed.endInput(new KeyedEndOfInput.EndContext<>(this), batch.collector());
        } else {
            ((EndOfInput<?>) function).endInput(new EndOfInput.EndContext(this), batch.collector());
        }
    }

    private void finishReply(Map<?, ?> header) {
        if (header.get("save") instanceof Long first) {
            states.flush(first.intValue());
            cache.save(first.intValue(), batch);
        } else {
            states.flush(Integer.MAX_VALUE);
        }
        batch.cachedBytes = cache.heapBytes();
        if (header.get("keep") instanceof Long length) {
            cache.truncate(length.intValue());
        }

        if (!timers.isEmpty()) {
            batch.field("timers");
            batch.value(timers);
        }
        batch.field("namedBytes").append(cache.reportedBytes()).append('}');
    }

    <T> T record() {
        return Batch.cast(record);
    }

    boolean isTimer() {
        return !cause.isEmpty() && (cause.equals("event") || cause.equals("processing"));
    }

    private void timer(String clock, long time, boolean isSet) {
        timers.add(List.of((long) key.index, clock, time, isSet));

        boolean matters = clock.equals(cause) && (isSet || time > timestamp);
        if (matters && (stopAt == null || time < stopAt)) {
            stopAt = time;
        }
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
