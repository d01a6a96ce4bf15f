package app;

import millrace.api.*;

import java.time.Duration;

/** The job of app.py in Java. It replaces the main class of a new project, and so has that name. */
public final class WordCount {
    private static final long WINDOW_MS = 100_000;

    record Key(String name, int remainder) {}

    record Sum(int last, int total, int count) {
        Sum plus(Sum other) {
            return new Sum(other.last, total + other.total, count + other.count);
        }

        String describe(String kind) {
            return kind + "," + last % 10 + "," + last / 100 + "," + total + "," + count;
        }
    }

    static final class Timers extends KeyedProcessFunction<Key, Sum, String> {
        private transient ValueState<Integer> seen;
        private transient MapState<Integer, Sum> hundreds;

        @Override
        public void open(OpenContext context) {
            seen = getRuntimeContext().getState(new ValueStateDescriptor<>("seen", Integer.class));
            hundreds = getRuntimeContext().getMapState(new MapStateDescriptor<>("hundreds", Integer.class, Sum.class));
        }

        @Override
        public void processElement(Sum one, Context context, Collector<String> out) throws Exception {
            int count = seen.value() == null ? 1 : seen.value() + 1;
            seen.update(count);

            int hundred = one.last() / 100;
            Sum entry = hundreds.get(hundred);
            if (entry == null) {
                context.timerService().registerEventTimeTimer((hundred + 1) * WINDOW_MS);
            }
            hundreds.put(hundred, new Sum(one.last(), (entry == null ? 0 : entry.total()) + one.total(), count));
        }

        @Override
        public void onTimer(long timestamp, OnTimerContext context, Collector<String> out) throws Exception {
            int hundred = (int) (timestamp / WINDOW_MS) - 1;
            out.collect(hundreds.get(hundred).describe("timer"));
            hundreds.remove(hundred);
        }
    }

    public static void main(String[] args) {
        ParameterTool params = ParameterTool.fromArgs(args);
        StreamExecutionEnvironment env = StreamExecutionEnvironment.getExecutionEnvironment();
        Source<String> numbers = Source.of("datagen", Format.text())
                .option("rows", 4000)
                .option("rows-per-second", 250);
        WatermarkStrategy<Sum> watermarks = WatermarkStrategy.<Sum>forBoundedOutOfOrderness(Duration.ofMillis(5 * WINDOW_MS))
                .withTimestampAssigner((one, none) -> one.last() * 1000L);
        KeyedStream<Sum, Key> keyed = env.fromSource(numbers, WatermarkStrategy.noWatermarks(), "numbers")
                .uid("numbers")
                .map(text -> new Sum(Integer.parseInt(text), Integer.parseInt(text), 1))
                .returns(Sum.class)
                .assignTimestampsAndWatermarks(watermarks)
                .keyBy(one -> new Key("class", one.last() % 10));

        DataStream<String> byWindows = keyed.window(TumblingEventTimeWindows.of(Duration.ofMillis(WINDOW_MS)))
                .reduce(Sum::plus)
                .uid("windows")
                .map(sum -> sum.describe("window"));
        DataStream<String> byTimers = keyed.process(new Timers()).uid("timers");
        byWindows.union(byTimers).sinkTo(FileSink.lines(params.getRequired("output"))).uid("rows");
        env.execute();
    }
}
