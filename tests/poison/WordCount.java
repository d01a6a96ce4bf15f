package app;

import millrace.api.*;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** The application of guest-examples/poison, under the name of a new project's main class. */
public final class WordCount {
    private static final List<byte[]> KEPT = new ArrayList<>();
    private static long turns;

    public static void main(String[] args) {
        StreamExecutionEnvironment env = StreamExecutionEnvironment.getExecutionEnvironment();
        Source<String> in = Source.of("stream", Format.text()).option("name", "in");
        Sink<String> out = Sink.of("stream", Format.text()).option("name", "out");
        var keyed =
                env.fromSource(in, WatermarkStrategy.noWatermarks(), "in")
                        .map(line -> check("parse", line))
                        .uid("parse")
                        .assignTimestampsAndWatermarks(
                                WatermarkStrategy.<String>forBoundedOutOfOrderness(Duration.ZERO)
                                        .withTimestampAssigner((line, none) -> number(line, 0)))
                        .keyBy(line -> line.split(",")[1]);
        keyed.process(new Total())
                .uid("total")
                .map(line -> check("format", line))
                .uid("format")
                .sinkTo(out);
        keyed.window(TumblingEventTimeWindows.of(Duration.ofSeconds(1)))
                .process(new Sum())
                .uid("window")
                .sinkTo(out);
        env.execute();
    }

    private static String check(String place, String line) {
        while (line.contains(place + "!")) {
            if (line.endsWith("error")) {
                throw new IllegalArgumentException("a bad record");
            } else if (line.endsWith("trap")) {
                turns += check(place, line).length();
            } else if (line.endsWith("memory")) {
                KEPT.add(new byte[8 << 20]);
            }
        }
        return line;
    }

    private static long number(String line, int at) {
        return Long.parseLong(line.split(",")[at]);
    }

    private static final class Total extends KeyedProcessFunction<String, String, String> {
        private ValueState<Long> total;

        @Override
        public void open(OpenContext context) {
            total = getRuntimeContext().getState(new ValueStateDescriptor<>("total", Long.class));
        }

        @Override
        public void processElement(String line, Context context, Collector<String> out) {
            total.update((total.value() == null ? 0 : total.value()) + number(line, 2));
            context.timerService().registerEventTimeTimer(number(line, 3));
            out.collect(line);
            check("total", line);
        }

        @Override
        public void onTimer(long time, OnTimerContext context, Collector<String> out) {
            out.collect("timer," + context.getCurrentKey() + "," + time);
        }
    }

    private static final class Sum
            extends ProcessWindowFunction<String, String, String, TimeWindow> {
        @Override
        public void process(
                String user, Context context, Iterable<String> lines, Collector<String> out) {
            long sum = 0;
            for (String line : lines) {
                sum += number(check("window", line), 2);
            }
            out.collect("window," + user + "," + context.window().getStart() + "," + sum);
        }
    }
}
