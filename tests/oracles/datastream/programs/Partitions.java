package oracle;

import millrace.api.*;

/** Which subtask gets which record. */
public final class Partitions {
    /** Emits the subtask with each record's user, or with its item. */
    static final class Where extends RichMapFunction<Event, String> {
        private final String prefix;
        private final boolean showsItem;
        private int subtask = -1;

        Where(String prefix, boolean showsItem) {
            this.prefix = prefix;
            this.showsItem = showsItem;
        }

        @Override
        public void open(OpenContext context) {
            subtask += 1 + getRuntimeContext().getTaskInfo().getIndexOfThisSubtask();
        }

        @Override
        public String map(Event event) {
            return prefix + subtask + " " + (showsItem ? event.item() : event.user());
        }
    }

    private static DataStream<String> hashed(DataStream<Event> events) {
        return events.map(new Where("@", false)).setParallelism(3);
    }

    public static DataStream<String> keyByThenMap(StreamExecutionEnvironment env) {
        return hashed(Io.events(env).keyBy(Event::user));
    }

    public static DataStream<String> keyByThenUnion(StreamExecutionEnvironment env) {
        DataStream<Event> events = Io.events(env);
        return hashed(
                events.keyBy(Event::user)
                        .union(events.filter(event -> event.amount() > 1).keyBy(Event::user)));
    }

    public static DataStream<String> keyByThenTimestamps(StreamExecutionEnvironment env) {
        WatermarkStrategy<Event> strategy =
                WatermarkStrategy.<Event>forMonotonousTimestamps()
                        .withTimestampAssigner((event, earlier) -> event.at());
        return hashed(
                Io.events(env)
                        .keyBy(Event::user)
                        .assignTimestampsAndWatermarks(strategy)
                        .setParallelism(3));
    }

    public static DataStream<String> keyByForTwoReaders(StreamExecutionEnvironment env) {
        DataStream<Event> events = Io.events(env);
        DataStream<Event> keyed = events.keyBy(Event::user).union(events.keyBy(Event::user));
        return hashed(keyed).union(keyed.map(new Where("@", true)).setParallelism(2));
    }

    public static DataStream<String> keyByOnOneOfTwoStreams(StreamExecutionEnvironment env) {
        DataStream<Event> events = Io.events(env);
        return events.keyBy(Event::user)
                .connect(events.broadcast())
                .map(
                        new RichCoMapFunction<Event, Event, String>() {
                            @Override
                            public String map1(Event event) {
                                return "@"
                                        + getRuntimeContext().getTaskInfo().getIndexOfThisSubtask()
                                        + " "
                                        + event.user();
                            }

                            @Override
                            public String map2(Event event) {
                                return "@"
                                        + getRuntimeContext().getTaskInfo().getIndexOfThisSubtask()
                                        + " all";
                            }
                        })
                .setParallelism(3);
    }

    public static DataStream<String> ownPartitionerAndKeyByOnTwoStreams(
            StreamExecutionEnvironment env) {
        DataStream<Event> events = Io.events(env);
        DataStream<Event> spread =
                events.partitionCustom(
                        (Integer amount, int subtasks) -> Math.floorMod(amount, subtasks),
                        Event::amount);
        return spread.connect(events.keyBy(Event::user))
                .map(
                        new RichCoMapFunction<Event, Event, String>() {
                            @Override
                            public String map1(Event event) {
                                return getRuntimeContext().getTaskInfo().getIndexOfThisSubtask()
                                        + " "
                                        + event.item();
                            }

                            @Override
                            public String map2(Event event) {
                                return "@"
                                        + getRuntimeContext().getTaskInfo().getIndexOfThisSubtask()
                                        + " "
                                        + event.user();
                            }
                        })
                .setParallelism(3);
    }

    public static DataStream<String> ownPartitioner(StreamExecutionEnvironment env) {
        Partitioner<Integer> byAmount =
                new Partitioner<Integer>() {
                    @Override
                    public int partition(Integer amount, int subtasks) {
                        return Math.floorMod(amount, subtasks);
                    }
                };
        DataStream<Event> spread = Io.events(env).partitionCustom(byAmount, Event::amount);
        return spread.map(new Where("of three ", true))
                .setParallelism(3)
                .union(spread.map(new Where("of two ", true)).setParallelism(2));
    }

    public static DataStream<String> keyByAfterOwnPartitioner(StreamExecutionEnvironment env) {
        return hashed(
                Io.events(env)
                        .partitionCustom(
                                (Integer amount, int subtasks) -> Math.floorMod(amount, subtasks),
                                Event::amount)
                        .keyBy(Event::user));
    }

    public static DataStream<String> toAllAndToTheFirst(StreamExecutionEnvironment env) {
        DataStream<Event> few = Io.events(env).filter(event -> event.amount() == 1);
        return few.broadcast()
                .map(new Where("all ", true))
                .setParallelism(3)
                .union(few.global().map(new Where("first ", true)).setParallelism(3));
    }

    public static DataStream<String> spreadWithoutLoss(StreamExecutionEnvironment env) {
        return Io.events(env)
                .rebalance()
                .filter(event -> true)
                .setParallelism(2)
                .rescale()
                .filter(event -> true)
                .setParallelism(4)
                .shuffle()
                .map(new Where("@", true))
                .setParallelism(3);
    }
}
