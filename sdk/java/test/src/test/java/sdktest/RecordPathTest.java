package sdktest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import millrace.api.CheckpointedFunction;
import millrace.api.Collector;
import millrace.api.DataStream;
import millrace.api.EndOfInput;
import millrace.api.FlatMapFunction;
import millrace.api.FunctionInitializationContext;
import millrace.api.FunctionSnapshotContext;
import millrace.api.KeyedEndOfInput;
import millrace.api.KeyedProcessFunction;
import millrace.api.ListState;
import millrace.api.ListStateDescriptor;
import millrace.api.OpenContext;
import millrace.api.StreamExecutionEnvironment;
import millrace.api.ValueState;
import millrace.api.ValueStateDescriptor;
import millrace.testing.TestRun;
import millrace.values.Tuple2;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

import java.util.ArrayList;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;

/** Chains, cached state and the end of the input. */
class RecordPathTest {
    static final class Count {
        int stored;
        transient int unstored;
    }

    /** Starts every key with the same object, and changes it again after the update. */
    private static final class Counting extends KeyedProcessFunction<String, String, String>
            implements KeyedEndOfInput<String, String> {
        private final Count first = new Count();
        private ValueState<Count> state;

        @Override
        public void open(OpenContext context) {
            state = getRuntimeContext().getState(new ValueStateDescriptor<>("count"));
        }

        @Override
        public void processElement(String line, Context context, Collector<String> out) {
            first.stored = 0;
            first.unstored = 0;
            Count count = state.value() == null ? first : state.value();

            count.stored++;
            count.unstored++;
            state.update(count);
            count.stored += 10;
        }

        @Override
        public void endInput(EndContext<String> context, Collector<String> out) {
            Count count = state.value();
            out.collect(context.getCurrentKey() + ":" + count.stored + ":" + count.unstored);
        }
    }

    /** Adds the same object to every key's list, and then changes it. */
    private static final class Sharing extends KeyedProcessFunction<String, String, String> {
        private final Count initial = new Count();
        private ValueState<List<Count>> state;

        @Override
        public void open(OpenContext context) {
            state = getRuntimeContext().getState(new ValueStateDescriptor<>("counts"));
        }

        @Override
        public void processElement(String line, Context context, Collector<String> out) {
            List<Count> counts = state.value();
            if (counts == null) {
                counts = new ArrayList<>();
            } else if (counts.isEmpty()) {
                counts.add(initial);
            } else {
                out.collect("" + ++counts.get(0).stored);
            }
            state.update(counts);
        }
    }

    private static final class Joining
            implements FlatMapFunction<String, String>, CheckpointedFunction, EndOfInput<String> {
        private ListState<String> lines;

        @Override
        public void initializeState(FunctionInitializationContext context) {
            lines = context.getOperatorStateStore().getListState(new ListStateDescriptor<>("all"));
        }

        @Override
        public void snapshotState(FunctionSnapshotContext context) {}

        @Override
        public void flatMap(String line, Collector<String> out) {
            lines.add(line);
        }

        @Override
        public void endInput(EndContext context, Collector<String> out) {
            out.collect(String.join("+", lines.get()));
        }
    }

    /** Sets twelve timers, of which one deletes the next, and another sets one before the next. */
    private static final class Chiming extends KeyedProcessFunction<String, String, String> {
        @Override
        public void processElement(String line, Context context, Collector<String> out) {
            for (long time = 10; time <= 120; time += 10) {
                context.timerService().registerEventTimeTimer(time);
            }
        }

        @Override
        public void onTimer(long time, OnTimerContext context, Collector<String> out) {
            out.collect("" + time);
            if (time == 40) {
                context.timerService().deleteEventTimeTimer(50);
            } else if (time == 90) {
                context.timerService().registerEventTimeTimer(95);
            }
        }
    }

    static TestRun run(UnaryOperator<DataStream<String>> job, String... lines) {
        return TestRun.of(
                        args -> {
                            StreamExecutionEnvironment env =
                                    StreamExecutionEnvironment.getExecutionEnvironment();
                            Tests.write(job.apply(Tests.lines(env, "lines")), "rows");
                            env.execute();
                        })
                .built(false)
                .text("lines", List.of(lines));
    }

    private static DataStream<String> count(DataStream<String> lines) {
        return lines.keyBy(line -> line).process(new Counting());
    }

    static String failure(TestRun run) {
        return assertThrows(IllegalStateException.class, () -> run.rows("rows")).getMessage();
    }

    @Test
    void changesByFiltersAndKeySelectorsAreLost() {
        UnaryOperator<DataStream<String>> job =
                lines ->
                        lines.map(line -> Tuple2.of(line, 1L))
                                .filter(pair -> pair.f1++ == 1)
                                .keyBy(pair -> pair.f1++)
                                .map(Tuple2::toString);
        assertEquals(List.of("(a,1)"), run(job, "a").rows("rows"));
    }

    @Test
    void aFunctionMayOccurTwiceInAChain() {
        List<String> reused = new ArrayList<>();
        FlatMapFunction<String, String> fork =
                (line, out) -> {
                    reused.clear();
                    reused.addAll(List.of(line + 0, line + 1));
                    reused.forEach(out::collect);
                };
        assertEquals(
                List.of("a00", "a01", "a10", "a11"),
                run(lines -> lines.flatMap(fork).flatMap(fork), "a").rows("rows"));
    }

    @Test
    void aFunctionCannotCatchTheFailureOfTheNext() {
        FlatMapFunction<String, String> catching =
                (line, out) -> {
                    try {
                        out.collect(line + "!");
                    } catch (RuntimeException error) {
                        out.collect("0");
                    }
                };
        String error =
                failure(
                        run(
                                lines ->
                                        lines.flatMap(catching)
                                                .map(line -> "" + Long.valueOf(line))
                                                .name("parser"),
                                "a"));
        assertTrue(error.contains("parser") && error.contains("The record: \"a!\""), error);
    }

    @ParameterizedTest
    @CsvSource({"2026, a:3:0, b:1:0", "2027, a:33:3, b:11:1"})
    void stateDependsOnTheEditionButNotOnWhenItIsStored(int edition, String a, String b) {
        TestRun run = run(RecordPathTest::count, "a", "b", "a", "a").edition(edition);
        assertEquals(List.of(a, b), run.rows("rows").stream().sorted().toList());

        run.batch(1).discardInstances(Cases.SEED);
        assertEquals(List.of(a, b), run.rows("rows").stream().sorted().toList());
    }

    @Test
    void changingAnObjectThatTwoStatesShareIsAnError() {
        String[] keys = {"a", "b", "a", "b", "a", "b"};
        TestRun run = run(lines -> lines.keyBy(line -> line).process(new Sharing()), keys);
        assertEquals(List.of("1", "1"), run.edition(2026).rows("rows"));

        String error = failure(run.edition(2027));
        assertTrue(error.contains("they share an object"), error);
    }

    @Test
    void keysThatDoNotFitTheCacheKeepTheirState() {
        int keys = 8_000;
        String[] lines =
                IntStream.range(0, 2 * keys).mapToObj(i -> "" + i % keys).toArray(String[]::new);
        List<String> rows = run(RecordPathTest::count, lines).edition(2027).rows("rows");
        assertEquals(keys, rows.stream().filter(row -> row.endsWith(":22:2")).count());
    }

    @Test
    void aTimerMaySetAndDeleteTimersThatAreDue() {
        TestRun run = run(lines -> lines.keyBy(line -> line).process(new Chiming()), "a");
        assertEquals("10 20 30 40 60 70 80 90 95 100 110 120", String.join(" ", run.rows("rows")));
    }

    @Test
    void aFunctionWithoutKeysEmitsItsBufferAtTheEnd() {
        TestRun run = run(lines -> lines.flatMap(new Joining()).map(String::toUpperCase), "a", "b");
        assertEquals(List.of("A+B"), run.batch(1).discardInstances(Cases.SEED).rows("rows"));
    }

    @Test
    void aHookThatWouldNeverRunIsRefused() {
        String error = failure(run(lines -> lines.keyBy(line -> line).flatMap(new Joining())));
        assertTrue(error.contains("implement KeyedEndOfInput"), error);
    }
}
