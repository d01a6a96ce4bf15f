package sdktest;

import millrace.api.Collector;
import millrace.api.DataStream;
import millrace.api.FileSink;
import millrace.api.FileSource;
import millrace.api.GlobalWindows;
import millrace.api.KeyedProcessFunction;
import millrace.api.OpenContext;
import millrace.api.OutputTag;
import millrace.api.ProcessWindowFunction;
import millrace.api.StreamExecutionEnvironment;
import millrace.api.TimeWindow;
import millrace.api.TumblingEventTimeWindows;
import millrace.api.ValueState;
import millrace.api.ValueStateDescriptor;
import millrace.api.WatermarkStrategy;
import millrace.values.Tuple2;
import millrace.values.Tuple3;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/** The application of sdk/vectors/application.json. */
final class ApplicationVector {
    private static final OutputTag<String> WHALES = new OutputTag<>("whales") {};

    private ApplicationVector() {}

    static void describe(StreamExecutionEnvironment env) {
        DataStream<String> words =
                Tests.lines(env, "lines")
                        .flatMap(
                                (line, out) -> Stream.of(line.split("\\s+")).forEach(out::collect));
        words.map(word -> Tuple2.of(word, 1))
                .keyBy(pair -> pair.f0)
                .window(GlobalWindows.create())
                .sum(1)
                .map(pair -> pair.f0 + "," + pair.f1)
                .sinkTo(FileSink.lines("out"))
                .name("counts");
        var last = words.keyBy(String::length).process(new Last());
        last.sinkTo(FileSink.csv("out")).name("last");
        Tests.write(last.getSideOutput(WHALES), "whales");
        words.map(word -> Tuple2.of(word, List.of(word.length())))
                .keyBy(pair -> pair.f0)
                .reduce(
                        (a, b) ->
                                Tuple2.of(
                                        a.f0, Stream.concat(a.f1.stream(), b.f1.stream()).toList()))
                .filter(pair -> pair.f1.size() > 1)
                .sinkTo(FileSink.json("out"))
                .name("running");
        windows(
                words.assignTimestampsAndWatermarks(
                        WatermarkStrategy.<String>forBoundedOutOfOrderness(Duration.ofMillis(10))
                                .withTimestampAssigner((word, none) -> word.length())));
        Tests.read(env, FileSource.json(Object.class, "in"), "values")
                .map(value -> Tuple3.of(whole(value), 1, null))
                .keyBy(row -> row.f0)
                .window(GlobalWindows.create())
                .sum(1)
                .sinkTo(FileSink.json("out"))
                .name("keys");
    }

    /**
     * In Java 1.0 does not equal 1, and so is another key. The keys of objects are sorted to get
     * one row for both orders.
     */
    private static Object whole(Object value) {
        return value instanceof Double number
                ? (Object) number.longValue()
                : value instanceof List<?> list
                        ? list.stream().map(ApplicationVector::whole).toList()
                        : value instanceof Map<?, ?> map ? new TreeMap<>(map) : value;
    }

    private static void windows(DataStream<String> words) {
        var windows = TumblingEventTimeWindows.of(Duration.ofMillis(3));
        Tests.write(words.keyBy(word -> 0).window(windows).process(new Sorted()), "windows");
        DataStream<String> noes = words.filter("no"::equals);
        var both = words.join(noes).where(word -> 0).equalTo(word -> 0).window(windows);
        Tests.write(both.apply((word, no) -> word + " " + no), "joined");
        Tests.write(
                both.apply(
                        (all, no, out) ->
                                out.collect(
                                        all.iterator().next().length() / 3 * 3
                                                + " "
                                                + Tests.count(all)
                                                + " "
                                                + Tests.count(no))),
                "groups");
        Tests.write(
                words.keyBy(word -> 0)
                        .intervalJoin(noes.keyBy(word -> 0))
                        .between(Duration.ofMillis(-1), Duration.ZERO)
                        .apply((word, no) -> word + " " + no),
                "near");
    }

    private static final class Sorted
            extends ProcessWindowFunction<String, String, Integer, TimeWindow> {
        @Override
        public void process(
                Integer key, Context context, Iterable<String> words, Collector<String> out) {
            List<String> sorted = new ArrayList<>();
            words.forEach(sorted::add);
            Collections.sort(sorted);
            out.collect(context.window().getStart() + " " + String.join(" ", sorted));
        }
    }

    private static final class Last
            extends KeyedProcessFunction<Integer, String, Tuple2<Integer, String>> {
        private ValueState<String> last;

        @Override
        public void open(OpenContext context) {
            last = getRuntimeContext().getState(new ValueStateDescriptor<>("last", String.class));
        }

        @Override
        public void processElement(
                String word, Context context, Collector<Tuple2<Integer, String>> out) {
            if (last.value() == null || word.compareTo(last.value()) > 0) {
                last.update(word);
            }
            if (word.equals("whale")) {
                context.output(WHALES, word);
            }
            context.timerService().registerEventTimeTimer(500);
            context.timerService().deleteEventTimeTimer(500);
            context.timerService().registerEventTimeTimer(1000);
        }

        @Override
        public void onTimer(
                long time, OnTimerContext context, Collector<Tuple2<Integer, String>> out) {
            out.collect(Tuple2.of(context.getCurrentKey(), last.value()));
        }
    }
}
