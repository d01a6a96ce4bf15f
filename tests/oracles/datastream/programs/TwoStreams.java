package oracle;

import millrace.api.*;

/** Connected streams and joins. No row depends on which of two streams is ahead. */
public final class TwoStreams {
    private static final long END = 1_000_000;
    private static final MapStateDescriptor<Integer, String> LATEST =
            new MapStateDescriptor<>("latest", Types.INT, Types.STRING);

    private static DataStream<Event> large(DataStream<Event> events) {
        return events.filter(event -> event.amount() > 1);
    }

    private static DataStream<Event> small(DataStream<Event> events) {
        return events.filter(event -> event.amount() <= 1);
    }

    public static DataStream<String> withoutKeys(StreamExecutionEnvironment env) {
        DataStream<Event> events = Inputs.timely(env);
        ConnectedStreams<Event, Integer> both =
                large(events).connect(small(events).map(Event::amount));
        CoMapFunction<Event, Integer, String> map =
                new CoMapFunction<Event, Integer, String>() {
                    @Override
                    public String map1(Event event) {
                        return event.item();
                    }

                    @Override
                    public String map2(Integer amount) {
                        return "amount " + amount;
                    }
                };
        CoProcessFunction<Event, Integer, Long> process =
                new CoProcessFunction<Event, Integer, Long>() {
                    @Override
                    public void processElement1(Event event, Context context, Collector<Long> out) {
                        out.collect(context.timestamp());
                    }

                    @Override
                    public void processElement2(
                            Integer amount, Context context, Collector<Long> out) {
                        out.collect(-context.timestamp());
                    }
                };
        return Inputs.numbered(both.map(map), both.process(process));
    }

    public static DataStream<String> coFlatMap(StreamExecutionEnvironment env) {
        DataStream<Event> events = Io.events(env);
        return large(events)
                .connect(small(events))
                .keyBy(Event::user, Event::user)
                .flatMap(
                        new RichCoFlatMapFunction<Event, Event, String>() {
                            private transient ListState<Event> seen;

                            @Override
                            public void open(OpenContext context) {
                                seen =
                                        getRuntimeContext()
                                                .getListState(
                                                        new ListStateDescriptor<>(
                                                                "seen", Event.class));
                            }

                            @Override
                            public void flatMap1(Event large, Collector<String> out)
                                    throws Exception {
                                for (Event other : seen.get()) {
                                    if (other.amount() <= 1) {
                                        out.collect(large.item() + " " + other.item());
                                    }
                                }
                                seen.add(large);
                            }

                            @Override
                            public void flatMap2(Event small, Collector<String> out)
                                    throws Exception {
                                for (Event other : seen.get()) {
                                    if (other.amount() > 1) {
                                        out.collect(other.item() + " " + small.item());
                                    }
                                }
                                seen.add(small);
                            }
                        })
                .setParallelism(2);
    }

    public static DataStream<String> keyedCoProcess(StreamExecutionEnvironment env) {
        DataStream<Event> events = Inputs.timely(env);
        return large(events)
                .keyBy(Event::user)
                .connect(small(events).keyBy(Event::user))
                .process(
                        new KeyedCoProcessFunction<String, Event, Event, String>() {
                            private transient ReducingState<Long> balance;

                            @Override
                            public void open(OpenContext context) {
                                balance =
                                        getRuntimeContext()
                                                .getReducingState(
                                                        new ReducingStateDescriptor<>(
                                                                "balance", Long::sum, Types.LONG));
                            }

                            @Override
                            public void processElement1(
                                    Event event, Context context, Collector<String> out)
                                    throws Exception {
                                balance.add(event.at());
                                context.timerService().registerEventTimeTimer(END);
                            }

                            @Override
                            public void processElement2(
                                    Event event, Context context, Collector<String> out)
                                    throws Exception {
                                balance.add(-event.at());
                                context.timerService().registerEventTimeTimer(END);
                            }

                            @Override
                            public void onTimer(
                                    long time, OnTimerContext context, Collector<String> out)
                                    throws Exception {
                                out.collect(context.getCurrentKey() + " " + balance.get());
                            }
                        });
    }

    public static DataStream<String> broadcastState(StreamExecutionEnvironment env) {
        DataStream<Event> events = Io.events(env);
        return small(events)
                .connect(large(events).broadcast(LATEST))
                .process(
                        new BroadcastProcessFunction<Event, Event, String>() {
                            @Override
                            public void processElement(
                                    Event event, ReadOnlyContext context, Collector<String> out)
                                    throws Exception {
                                ReadOnlyBroadcastState<Integer, String> latest =
                                        context.getBroadcastState(LATEST);
                                out.collect(
                                        event.item()
                                                + " "
                                                + latest.contains(event.amount())
                                                + " "
                                                + latest.get(event.amount()));
                            }

                            @Override
                            public void processBroadcastElement(
                                    Event event, Context context, Collector<String> out)
                                    throws Exception {
                                BroadcastState<Integer, String> latest =
                                        context.getBroadcastState(LATEST);
                                out.collect(
                                        event.item() + " replaces " + latest.get(event.amount()));
                                latest.put(event.amount(), event.item());
                                latest.remove(event.amount() + 1);
                            }
                        })
                .setParallelism(2);
    }

    public static DataStream<String> keyedBroadcastState(StreamExecutionEnvironment env) {
        DataStream<Event> events = Inputs.timely(env);
        return small(events)
                .keyBy(Event::user)
                .connect(large(events).broadcast(LATEST))
                .process(
                        new KeyedBroadcastProcessFunction<String, Event, Event, String>() {
                            @Override
                            public void processElement(
                                    Event event, ReadOnlyContext context, Collector<String> out) {
                                context.timerService().registerEventTimeTimer(END);
                            }

                            @Override
                            public void processBroadcastElement(
                                    Event event, Context context, Collector<String> out)
                                    throws Exception {
                                context.getBroadcastState(LATEST).put(event.amount(), event.item());
                            }

                            @Override
                            public void onTimer(
                                    long time, OnTimerContext context, Collector<String> out)
                                    throws Exception {
                                context.getBroadcastState(LATEST)
                                        .immutableEntries()
                                        .forEach(
                                                entry ->
                                                        out.collect(
                                                                context.getCurrentKey()
                                                                        + " "
                                                                        + entry.getKey()
                                                                        + " "
                                                                        + entry.getValue()));
                            }
                        })
                .setParallelism(3);
    }

    public static DataStream<String> windowJoin(StreamExecutionEnvironment env) {
        DataStream<Event> events = Inputs.timely(env);
        return large(events)
                .join(small(events))
                .where(Event::user)
                .equalTo(Event::user)
                .window(TumblingEventTimeWindows.of(Inputs.ms(300)))
                .allowedLateness(Inputs.ms(10))
                .apply((a, b) -> a.item() + " " + b.item());
    }

    public static DataStream<String> coGroup(StreamExecutionEnvironment env) {
        DataStream<Event> events = Inputs.timely(env);
        return large(events)
                .coGroup(small(events))
                .where(Event::user)
                .equalTo(Event::user)
                .window(EventTimeSessionWindows.withGap(Inputs.ms(100)))
                .apply(
                        new CoGroupFunction<Event, Event, String>() {
                            @Override
                            public void coGroup(
                                    Iterable<Event> firsts,
                                    Iterable<Event> seconds,
                                    Collector<String> out) {
                                out.collect(Inputs.items(firsts) + " | " + Inputs.items(seconds));
                            }
                        });
    }

    public static DataStream<String> intervalJoin(StreamExecutionEnvironment env) {
        OutputTag<String> equal = new OutputTag<String>("equal") {};
        DataStream<Event> events = Inputs.timely(env);
        KeyedStream<Event, Long> first = large(events).keyBy(event -> event.at() / 5 % 2);
        KeyedStream<Event, Long> second = small(events).keyBy(event -> event.at() / 5 % 2);
        ProcessJoinFunction<Event, Event, String> shown =
                new ProcessJoinFunction<Event, Event, String>() {
                    @Override
                    public void processElement(
                            Event a, Event b, Context context, Collector<String> out) {
                        if (context.getLeftTimestamp() == context.getRightTimestamp()) {
                            context.output(equal, a.item() + " " + b.item());
                        } else {
                            out.collect(
                                    a.item()
                                            + " "
                                            + b.item()
                                            + " "
                                            + (context.getLeftTimestamp()
                                                    - context.getRightTimestamp())
                                            + " "
                                            + context.getTimestamp());
                        }
                    }
                };
        SingleOutputStreamOperator<String> inclusive =
                first.intervalJoin(second).between(Inputs.ms(-10), Inputs.ms(20)).process(shown);
        DataStream<String> stamped =
                inclusive.process(
                        new ProcessFunction<String, String>() {
                            @Override
                            public void processElement(
                                    String row, Context context, Collector<String> out) {
                                out.collect(row + " " + context.timestamp());
                            }
                        });
        return Inputs.numbered(
                stamped,
                inclusive.getSideOutput(equal),
                first.intervalJoin(second)
                        .between(Inputs.ms(-10), Inputs.ms(20))
                        .lowerBoundExclusive()
                        .upperBoundExclusive()
                        .process(shown));
    }
}
