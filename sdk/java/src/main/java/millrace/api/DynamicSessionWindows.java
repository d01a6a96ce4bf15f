package millrace.api;

/** Session windows whose gap depends on the record. */
public final class DynamicSessionWindows<T> {
    private final SessionWindowTimeGapExtractor<T> gaps;
    private final boolean byClock;

    DynamicSessionWindows(SessionWindowTimeGapExtractor<T> gaps, boolean byClock) {
        this.gaps = gaps;
        this.byClock = byClock;
    }

    WindowAssigner<TimeWindow> in(Plan plan) {
        int gap =
                plan.register(
                        batch ->
                                batch.<T>eachRecord(
                                        record ->
                                                batch.value(
                                                        Plan.positive(
                                                                gaps.extract(record),
                                                                "a session's gap"))));
        return new WindowAssigner<>(
                "session", Plan.fields("gapMs", 0, "gap", gap, "processingTime", byClock));
    }
}
