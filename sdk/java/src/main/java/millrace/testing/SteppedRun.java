package millrace.testing;

import millrace.api.TimeDomain;

import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/**
 * An application that waits for each record, watermark and tick of its clock. A step returns when
 * the application has done all that follows from it, or throws the job's failure as an {@link
 * IllegalStateException}.
 */
public final class SteppedRun implements AutoCloseable {
    /**
     * A stored value of the operator {@code uid}. {@code entry} is its key in a map or its position
     * in a list, and otherwise null.
     */
    public record State(String uid, String name, Object key, Object entry, Object value) {}

    /** A timer that has not fired yet. */
    public record Timer(String uid, Object key, TimeDomain clock, long time) {}

    private final Harness harness;
    private final Map<String, List<String>> unread = new LinkedHashMap<>();
    private Map<?, ?> latest;

    SteppedRun(Harness harness, Map<String, Object> options) {
        this.harness = harness;
        step(options);
    }

    private SteppedRun step(Object step) {
        try {
            latest = (Map<?, ?>) harness.step(step);
        } catch (RuntimeException failure) {
            close();
            throw failure;
        }
        ((Map<?, ?>) latest.get("sinks"))
                .forEach(
                        (sink, rows) -> {
                            List<String> known =
                                    unread.computeIfAbsent(
                                            (String) sink, name -> new ArrayList<>());
                            ((List<?>) rows).forEach(row -> known.add((String) row));
                        });
        return this;
    }

    private SteppedRun push(String source, String format, Object record, Long timestamp) {
        Map<String, Object> push = new LinkedHashMap<>();
        push.put("source", source);
        push.put("input", Map.of(format, Collections.singletonList(record)));
        push.put("timestamp", timestamp);
        return step(Map.of("push", push));
    }

    public SteppedRun text(String source, String line) {
        return push(source, "text", line, null);
    }

    public SteppedRun text(String source, String line, long timestamp) {
        return push(source, "text", line, timestamp);
    }

    /** Gives a source the JSON of an object. */
    public SteppedRun json(String source, Object value) {
        return push(source, "json", value, null);
    }

    public SteppedRun json(String source, Object value, long timestamp) {
        return push(source, "json", value, timestamp);
    }

    /** Gives a source a row with the columns that it reads. */
    public SteppedRun csv(String source, List<String> row) {
        return push(source, "csv", row, null);
    }

    public SteppedRun bytes(String source, byte[] record) {
        return push(source, "bytes", record, null);
    }

    /** Gives a source a whole Kafka record, as {@link TestRun#kafka} does. */
    public SteppedRun kafka(String source, Map<String, ?> record) {
        return push(source, "kafka", TestRun.kafkaRecord(record), null);
    }

    /** Advances event time in all sources and wherever timestamps are assigned. */
    public SteppedRun watermark(long ms) {
        return step(Map.of("watermark", ms));
    }

    /** Sets processing time, which starts at 0. */
    public SteppedRun clock(long ms) {
        return step(Map.of("clock", ms));
    }

    /** Ends all input. */
    public SteppedRun end() {
        return step("end");
    }

    /** Returns the rows that a sink has got since this method last returned its rows. */
    public List<String> rows(String sink) {
        if (!unread.containsKey(sink)) {
            throw new IllegalArgumentException(
                    "the test has not asked for the sink " + sink + ": name it in stepwise()");
        }
        return unread.put(sink, new ArrayList<>());
    }

    /** Returns what all operators have stored. */
    public List<State> state() {
        return each(
                "state",
                state ->
                        new State(
                                (String) state.get("uid"),
                                (String) state.get("name"),
                                state.get("key"),
                                state.get("entry"),
                                state.get("value")));
    }

    public List<Timer> timers() {
        return each(
                "timers",
                timer ->
                        new Timer(
                                (String) timer.get("uid"),
                                timer.get("key"),
                                timer.get("clock").equals("event")
                                        ? TimeDomain.EVENT_TIME
                                        : TimeDomain.PROCESSING_TIME,
                                (Long) timer.get("time")));
    }

    private <T> List<T> each(String part, Function<Map<?, ?>, T> convert) {
        return ((List<?>) latest.get(part))
                .stream().map(item -> convert.apply((Map<?, ?>) item)).toList();
    }

    @Override
    public void close() {
        harness.close();
    }
}
