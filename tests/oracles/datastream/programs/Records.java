package oracle;

import millrace.api.*;
import millrace.values.*;

import java.time.Duration;
import java.util.Arrays;

/** Functions of single records, timestamps and arguments. */
public final class Records {
    public static DataStream<String> mapFilterFlatMap(StreamExecutionEnvironment env) {
        return Io.events(env)
                .filter(event -> event.amount() > 0)
                .name("positive")
                .flatMap(
                        (Event event, Collector<Tuple2<String, Integer>> out) -> {
                            for (int i = 1; i < event.amount(); i++) {
                                out.collect(Tuple2.of(event.item(), i));
                            }
                        })
                .returns(new TypeHint<Tuple2<String, Integer>>() {})
                .uid("spread")
                .map(pair -> pair.toString())
                .returns(String.class);
    }

    public static DataStream<String> sideOutputs(StreamExecutionEnvironment env) {
        OutputTag<String> small = new OutputTag<String>("small") {};
        SingleOutputStreamOperator<Long> times =
                Inputs.timely(env)
                        .process(
                                new ProcessFunction<Event, Long>() {
                                    @Override
                                    public void processElement(
                                            Event event, Context context, Collector<Long> out) {
                                        if (event.amount() < 2) {
                                            context.output(
                                                    small, small.getId() + " " + event.item());
                                        } else {
                                            out.collect(context.timestamp());
                                        }
                                    }
                                });
        return Inputs.numbered(times, times.getSideOutput(small));
    }

    public static DataStream<String> unionAndPrint(StreamExecutionEnvironment env) {
        DataStream<Event> few = Io.events(env).filter(event -> event.amount() == 0);
        few.filter(event -> false).print();
        return few.union(few).map(event -> event.item());
    }

    public static DataStream<String> arguments(StreamExecutionEnvironment env) {
        ParameterTool params =
                ParameterTool.fromArgs(
                        new String[] {
                            "--count", "-3", "--flag", "--ratio", "0.5", "--name", "ann"
                        });
        String row =
                Arrays.asList(
                                params.has("flag"),
                                params.has("other"),
                                params.get("name"),
                                params.get("other"),
                                params.get("other", "none"),
                                params.getInt("count", 1),
                                params.getLong("other", 2),
                                params.getDouble("ratio", 0),
                                env.getParallelism())
                        .toString();
        return Io.events(env).filter(event -> event.item().equals("i0")).map(event -> row);
    }

    public static DataStream<String> timestampsInTheSource(StreamExecutionEnvironment env) {
        WatermarkStrategy<Event> strategy =
                WatermarkStrategy.<Event>forMonotonousTimestamps()
                        .withIdleness(Duration.ofHours(1))
                        .withTimestampAssigner(
                                new SerializableTimestampAssigner<Event>() {
                                    @Override
                                    public long extractTimestamp(Event event, long earlier) {
                                        return 7 * Long.parseLong(event.item().substring(1)) - 100;
                                    }
                                });
        return env.fromSource(Io.source(), strategy, "events")
                .keyBy(Event::user)
                .window(TumblingEventTimeWindows.of(Inputs.ms(90)))
                .process(new Inputs.Listed());
    }

    public static DataStream<String> timestampsWithoutWatermarks(StreamExecutionEnvironment env) {
        WatermarkStrategy<Event> strategy =
                WatermarkStrategy.<Event>noWatermarks()
                        .withTimestampAssigner((event, earlier) -> -event.at());
        return env.fromSource(Io.source(), strategy, "events")
                .keyBy(Event::user)
                .window(TumblingEventTimeWindows.of(Inputs.ms(300)))
                .process(new Inputs.Listed());
    }

    public static DataStream<String> timestampsFromEarlierOnes(StreamExecutionEnvironment env) {
        WatermarkStrategy<Event> later =
                WatermarkStrategy.<Event>noWatermarks()
                        .withTimestampAssigner((event, earlier) -> earlier + 150);
        return Inputs.timely(env)
                .assignTimestampsAndWatermarks(later)
                .keyBy(Event::user)
                .window(TumblingEventTimeWindows.of(Inputs.ms(400)))
                .process(new Inputs.Listed());
    }

    public static DataStream<String> periodicGenerator(StreamExecutionEnvironment env) {
        WatermarkStrategy<Event> strategy =
                new WatermarkStrategy<Event>() {
                    @Override
                    public WatermarkGenerator<Event> createWatermarkGenerator(
                            WatermarkGeneratorSupplier.Context context) {
                        return new WatermarkGenerator<Event>() {
                            private Watermark next = new Watermark(0);

                            @Override
                            public void onEvent(Event event, long time, WatermarkOutput output) {
                                next =
                                        new Watermark(
                                                Math.max(
                                                        next.getTimestamp(),
                                                        time - Event.DELAY_MS));
                            }

                            @Override
                            public void onPeriodicEmit(WatermarkOutput output) {
                                output.emitWatermark(next);
                            }
                        };
                    }
                };
        return env.fromSource(
                        Io.source(),
                        strategy.withTimestampAssigner((event, earlier) -> event.at()),
                        "events")
                .keyBy(Event::user)
                .window(TumblingEventTimeWindows.of(Inputs.ms(150)))
                .process(new Inputs.Listed());
    }

    @Programs.RecordByRecord
    public static DataStream<String> watermarkAfterEachRecord(StreamExecutionEnvironment env) {
        return Inputs.hasty(env)
                .keyBy(Event::user)
                .process(
                        new KeyedProcessFunction<String, Event, String>() {
                            @Override
                            public void processElement(
                                    Event event, Context context, Collector<String> out) {
                                out.collect(
                                        event.item()
                                                + " "
                                                + context.timerService().currentWatermark());
                            }
                        });
    }
}
