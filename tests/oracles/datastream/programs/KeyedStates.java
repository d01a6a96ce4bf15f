package oracle;

import millrace.api.*;
import millrace.values.*;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/** States and timers of event time. */
public final class KeyedStates {
    public static DataStream<String> valueState(StreamExecutionEnvironment env) {
        return Io.events(env)
                .keyBy(Event::user)
                .flatMap(
                        new RichFlatMapFunction<Event, String>() {
                            private transient ValueState<Event> last;
                            private transient ValueState<List<Integer>> amounts;

                            @Override
                            public void open(OpenContext context) {
                                ValueStateDescriptor<Event> descriptor =
                                        new ValueStateDescriptor<>("last", Event.class);
                                descriptor.enableTimeToLive(
                                        StateTtlConfig.newBuilder(Duration.ofDays(1)).build());
                                last = getRuntimeContext().getState(descriptor);
                                amounts =
                                        getRuntimeContext()
                                                .getState(
                                                        new ValueStateDescriptor<>(
                                                                descriptor.getName() + " amounts",
                                                                Types.LIST(Types.INT)));
                            }

                            @Override
                            public void flatMap(Event event, Collector<String> out)
                                    throws Exception {
                                out.collect(
                                        event.item()
                                                + " after "
                                                + last.value()
                                                + " "
                                                + amounts.value());
                                last.update(event.amount() == 0 ? null : event);
                                List<Integer> more =
                                        amounts.value() == null
                                                ? new ArrayList<>()
                                                : amounts.value();
                                more.add(event.amount());
                                amounts.update(more);
                                if (event.amount() < 0) {
                                    amounts.clear();
                                }
                            }
                        });
    }

    public static DataStream<String> listState(StreamExecutionEnvironment env) {
        return Io.events(env)
                .keyBy(Event::user)
                .map(
                        new RichMapFunction<Event, String>() {
                            private transient ListState<String> items;

                            @Override
                            public void open(OpenContext context) {
                                items =
                                        getRuntimeContext()
                                                .getListState(
                                                        new ListStateDescriptor<>(
                                                                "items", String.class));
                            }

                            @Override
                            public String map(Event event) throws Exception {
                                switch (event.amount()) {
                                    case -1 -> items.clear();
                                    case 0 ->
                                            items.update(
                                                    new ArrayList<>(List.of("only", event.item())));
                                    case 1 -> items.addAll(List.of(event.item(), "too"));
                                    default -> items.add(event.item());
                                }
                                return event.item() + " " + String.join(",", items.get());
                            }
                        });
    }

    public static DataStream<String> mapState(StreamExecutionEnvironment env) {
        return Io.events(env)
                .keyBy(Event::user)
                .process(
                        new KeyedProcessFunction<String, Event, String>() {
                            private transient MapState<Integer, String> items;

                            @Override
                            public void open(OpenContext context) {
                                items =
                                        getRuntimeContext()
                                                .getMapState(
                                                        new MapStateDescriptor<>(
                                                                "items",
                                                                Integer.class,
                                                                String.class));
                            }

                            @Override
                            public void processElement(
                                    Event event, Context context, Collector<String> out)
                                    throws Exception {
                                String before =
                                        items.isEmpty()
                                                + " "
                                                + items.contains(event.amount())
                                                + " "
                                                + items.get(event.amount());
                                change(event);
                                Set<String> seen = new TreeSet<>();
                                items.keys().forEach(amount -> seen.add("k" + amount));
                                items.values().forEach(item -> seen.add("v" + item));
                                out.collect(event.item() + " " + before + " " + seen);
                            }

                            private void change(Event event) throws Exception {
                                switch (event.amount()) {
                                    case -1 -> items.clear();
                                    case 0 -> items.remove(4);
                                    case 1 -> items.putAll(Map.of(1, event.item(), 10, "ten"));
                                    case 2 ->
                                            items.entries()
                                                    .forEach(
                                                            entry ->
                                                                    entry.setValue(
                                                                            entry.getValue()
                                                                                    + "+"));
                                    default ->
                                            items.put(
                                                    event.amount(),
                                                    event.amount() == 3 ? null : event.item());
                                }
                                for (Iterator<Map.Entry<Integer, String>> each = items.iterator();
                                        each.hasNext(); ) {
                                    if (String.valueOf(each.next().getValue()).endsWith("++")) {
                                        each.remove();
                                    }
                                }
                            }
                        });
    }

    public static DataStream<String> reducingState(StreamExecutionEnvironment env) {
        return Inputs.numbered(
                Io.events(env)
                        .keyBy(Event::user)
                        .filter(
                                new RichFilterFunction<Event>() {
                                    private transient ReducingState<Integer> sum;

                                    @Override
                                    public void open(OpenContext context) {
                                        sum =
                                                getRuntimeContext()
                                                        .getReducingState(
                                                                new ReducingStateDescriptor<>(
                                                                        "sum",
                                                                        Integer::sum,
                                                                        Integer.class));
                                    }

                                    @Override
                                    public boolean filter(Event event) throws Exception {
                                        sum.add(event.amount());
                                        boolean isFull = sum.get() > 3;
                                        if (isFull) {
                                            sum.clear();
                                        }
                                        return isFull;
                                    }
                                }));
    }

    public static DataStream<String> compositeKeys(StreamExecutionEnvironment env) {
        KeySelector<Event, Tuple2<String, Boolean>> selector =
                new KeySelector<Event, Tuple2<String, Boolean>>() {
                    @Override
                    public Tuple2<String, Boolean> getKey(Event event) {
                        return Tuple2.of(event.user(), event.amount() > 1);
                    }
                };
        return Io.events(env)
                .keyBy(selector)
                .process(
                        new KeyedProcessFunction<Tuple2<String, Boolean>, Event, String>() {
                            private transient ValueState<Map<String, Long>> counts;

                            @Override
                            public void open(OpenContext context) {
                                counts =
                                        getRuntimeContext()
                                                .getState(
                                                        new ValueStateDescriptor<>(
                                                                "counts",
                                                                Types.MAP(
                                                                        Types.STRING, Types.LONG)));
                            }

                            @Override
                            public void processElement(
                                    Event event, Context context, Collector<String> out)
                                    throws Exception {
                                Map<String, Long> all =
                                        new HashMap<>(
                                                counts.value() == null ? Map.of() : counts.value());
                                out.collect(
                                        context.getCurrentKey()
                                                + " "
                                                + all.merge("seen", 1L, Long::sum));
                                counts.update(all);
                            }
                        });
    }

    @Programs.RecordByRecord
    public static DataStream<String> timeouts(StreamExecutionEnvironment env) {
        return Inputs.hasty(env)
                .keyBy(Event::user)
                .process(
                        new KeyedProcessFunction<String, Event, String>() {
                            private transient ValueState<Tuple2<Long, String>> due;

                            @Override
                            public void open(OpenContext context) {
                                due =
                                        getRuntimeContext()
                                                .getState(
                                                        new ValueStateDescriptor<>(
                                                                "due",
                                                                TypeInformation.of(
                                                                        new TypeHint<
                                                                                Tuple2<
                                                                                        Long,
                                                                                        String>>() {})));
                            }

                            @Override
                            public void processElement(
                                    Event event, Context context, Collector<String> out)
                                    throws Exception {
                                if (due.value() != null) {
                                    context.timerService().deleteEventTimeTimer(due.value().f0);
                                }
                                due.update(Tuple2.of(context.timestamp() + 70, event.item()));
                                context.timerService().registerEventTimeTimer(due.value().f0);
                            }

                            @Override
                            public void onTimer(
                                    long time, OnTimerContext context, Collector<String> out)
                                    throws Exception {
                                out.collect(
                                        context.getCurrentKey()
                                                + " "
                                                + time
                                                + " "
                                                + context.timestamp()
                                                + " "
                                                + context.timeDomain()
                                                + " "
                                                + due.value());
                            }
                        });
    }
}
