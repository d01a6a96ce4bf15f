package sdktest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import static sdktest.RecordPathTest.failure;
import static sdktest.RecordPathTest.run;

import millrace.api.AggregateFunction;
import millrace.api.Collector;
import millrace.api.DataStream;
import millrace.api.FlatMapFunction;
import millrace.api.GlobalWindows;
import millrace.api.KeyedProcessFunction;
import millrace.api.ListState;
import millrace.api.ListStateDescriptor;
import millrace.api.MapState;
import millrace.api.MapStateDescriptor;
import millrace.api.OpenContext;
import millrace.api.StateTtlConfig;
import millrace.api.TumblingProcessingTimeWindows;
import millrace.api.ValueState;
import millrace.api.ValueStateDescriptor;
import millrace.testing.TestRun;
import millrace.values.Tuple2;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Objects that several functions, keys or windows could share, and changes that state loses. */
class SharedObjectsTest {
    private static final Pattern NUMBER = Pattern.compile("\\d+");

    private static final class Stateful extends KeyedProcessFunction<String, String, String> {
        private final Consumer<Stateful> body;
        private ValueState<List<Long>> value;
        private ValueState<List<Long>> expiring;
        private ListState<Long> list;
        private MapState<String, List<Long>> map;

        Stateful(Consumer<Stateful> body) {
            this.body = body;
        }

        @Override
        public void open(OpenContext context) {
            ValueStateDescriptor<List<Long>> withTtl = new ValueStateDescriptor<>("expiring");
            withTtl.enableTimeToLive(StateTtlConfig.newBuilder(Duration.ofDays(1)).build());
            expiring = getRuntimeContext().getState(withTtl);
            value = getRuntimeContext().getState(new ValueStateDescriptor<>("value"));
            list = getRuntimeContext().getListState(new ListStateDescriptor<>("list"));
            map = getRuntimeContext().getMapState(new MapStateDescriptor<>("map"));
        }

        @Override
        public void processElement(String line, Context context, Collector<String> out) {
            expiring.update(List.of());
            map.put("a", List.of());
            body.accept(this);
        }
    }

    private record Names(List<String> all) {}

    private record Collecting(Supplier<List<String>> initial)
            implements AggregateFunction<String, Names, String> {
        @Override
        public Names createAccumulator() {
            return new Names(initial.get());
        }

        @Override
        public Names add(String name, Names names) {
            names.all.add(name);
            return names;
        }

        @Override
        public String getResult(Names names) {
            return String.join("", names.all);
        }

        @Override
        public Names merge(Names a, Names b) {
            throw new UnsupportedOperationException();
        }
    }

    private static List<String> warnings(Consumer<Stateful> body) {
        PrintStream original = System.err;
        ByteArrayOutputStream log = new ByteArrayOutputStream();
        System.setErr(new PrintStream(log));
        try {
            run(lines -> lines.keyBy(line -> line).process(new Stateful(body)), "a", "b", "c")
                    .edition(2027)
                    .rows("rows");
        } finally {
            System.setErr(original);
        }
        return log.toString().lines().toList();
    }

    private static void assertWarnsOnce(String expected, Consumer<Stateful> body) {
        List<String> warnings = warnings(body);
        assertEquals(1, warnings.size(), warnings.toString());
        assertTrue(warnings.get(0).contains(expected), warnings.get(0));
    }

    private static TestRun aggregate(Supplier<List<String>> initial) {
        UnaryOperator<DataStream<String>> job =
                lines ->
                        lines.keyBy(line -> line)
                                .window(GlobalWindows.createWithEndOfStreamTrigger())
                                .aggregate(new Collecting(initial));
        return run(job, "a", "b").edition(2027);
    }

    @ParameterizedTest
    @ValueSource(ints = {2026, 2027})
    void eachPairOfAWindowJoinHasItsOwnObjects(int edition) {
        UnaryOperator<DataStream<String>> job =
                lines -> {
                    DataStream<long[]> ones = lines.map(line -> new long[] {1});
                    return ones.join(ones)
                            .where(one -> "all")
                            .equalTo(one -> "all")
                            .window(TumblingProcessingTimeWindows.of(Duration.ofDays(100_000)))
                            .apply((a, b) -> ++a[0] + " " + ++b[0]);
                };
        assertEquals(
                Collections.nCopies(4, "2 2"), run(job, "a", "b").edition(edition).rows("rows"));
    }

    @Test
    void aRecordThatIsEmittedTwiceIsCopiedExceptForUnsupportedParts() {
        FlatMapFunction<String, Tuple2<long[], Pattern>> twice =
                (line, out) -> {
                    Tuple2<long[], Pattern> record = Tuple2.of(new long[] {1}, NUMBER);
                    out.collect(record);
                    out.collect(record);
                };
        TestRun run = run(lines -> lines.flatMap(twice).map(pair -> "" + ++pair.f0[0]), "a");
        assertEquals(List.of("2", "2"), run.edition(2027).rows("rows"));
    }

    @Test
    void anyObjectPassesBetweenChainedFunctionsInEdition2027() {
        TestRun run =
                run(
                        lines ->
                                lines.map(NUMBER::matcher)
                                        .filter(Matcher::find)
                                        .map(Matcher::group),
                        "a1",
                        "b",
                        "c23");
        assertEquals(List.of("1", "23"), run.edition(2027).rows("rows"));
        assertTrue(failure(run.edition(2026)).contains("Matcher cannot be a record"));
    }

    @Test
    void anUnsupportedObjectCanBeReusedAndDoesNotHideLaterFailures() {
        FlatMapFunction<String, StringBuilder> prefixes =
                (line, out) -> {
                    StringBuilder prefix = new StringBuilder();
                    for (char c : line.toCharArray()) {
                        try {
                            out.collect(prefix.append(c));
                        } catch (RuntimeException error) {
                            prefix.setLength(0);
                        }
                    }
                };
        UnaryOperator<DataStream<String>> job =
                lines ->
                        lines.flatMap(prefixes)
                                .map(prefix -> "" + Long.valueOf(prefix.toString()))
                                .name("parser");
        assertEquals(List.of("1", "12"), run(job, "12").edition(2027).rows("rows"));

        String error = failure(run(job, "1x2").edition(2027));
        assertTrue(error.contains("parser") && error.contains("\"1x\""), error);
    }

    @Test
    void aDefaultThatWindowsShareFailsTheTest() {
        List<String> shared = new ArrayList<>();
        String error = failure(aggregate(() -> shared));
        assertTrue(error.contains("returned a shared object"), error);

        Supplier<List<String>> random = () -> new ArrayList<>(List.of("" + Math.random()));
        assertEquals(2, aggregate(random).rows("rows").size());
    }

    @Test
    void aDefaultThatKeysShareGivesAWarning() {
        List<Long> shared = new ArrayList<>();
        assertWarnsOnce(
                "\"value\" from a shared object",
                states -> {
                    List<Long> numbers = Objects.requireNonNullElse(states.value.value(), shared);
                    numbers.add(1L);
                    states.value.update(numbers);
                });
    }

    @Test
    void aLostChangeGivesAWarning() {
        assertWarnsOnce("\"expiring\" is lost", states -> states.expiring.value().add(1L));
        assertWarnsOnce("\"list\" is lost", states -> states.list.get().add(1L));
        assertWarnsOnce("call put()", states -> states.map.get("a").add(1L));
        assertWarnsOnce("call put()", states -> states.map.values().forEach(each -> each.add(1L)));
    }

    @Test
    void aChangeThatIsWrittenGivesNoWarning() {
        Consumer<Stateful> body =
                states -> {
                    List<Long> ofMap = states.map.get("a");
                    ofMap.add(1L);
                    states.map.put("a", ofMap);

                    List<Long> ofList = states.list.get();
                    ofList.add(1L);
                    states.list.update(ofList);
                };
        assertEquals(List.of(), warnings(body));
    }
}
