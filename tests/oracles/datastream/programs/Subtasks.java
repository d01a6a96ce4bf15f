package oracle;

import millrace.api.*;

import java.util.ArrayList;
import java.util.List;

/** What belongs to a subtask: its place, and operator state. */
public final class Subtasks {
    /** Emits the items in fours, and keeps the rest in a field. */
    static final class Fours implements FlatMapFunction<Event, String>, CheckpointedFunction {
        private final List<String> waiting = new ArrayList<>();
        private transient ListState<String> stored;

        @Override
        public void initializeState(FunctionInitializationContext context) throws Exception {
            stored =
                    context.getOperatorStateStore()
                            .getListState(new ListStateDescriptor<>("waiting", Types.STRING));
            if (context.isRestored()) {
                stored.get().forEach(waiting::add);
            } else {
                waiting.add("start");
            }
        }

        @Override
        public void snapshotState(FunctionSnapshotContext context) throws Exception {
            stored.update(waiting);
        }

        @Override
        public void flatMap(Event event, Collector<String> out) {
            waiting.add(event.item());
            if (waiting.size() == 4) {
                out.collect(waiting.toString());
                waiting.clear();
            }
        }
    }

    /** Counts the records of each key, and all of them. */
    static final class Counts extends RichMapFunction<Event, String>
            implements CheckpointedFunction {
        private transient ValueState<Long> ofKey;
        private transient ListState<Long> stored;
        private long all;

        @Override
        public void initializeState(FunctionInitializationContext context) throws Exception {
            ofKey =
                    context.getKeyedStateStore()
                            .getState(
                                    new ValueStateDescriptor<>(
                                            "of key", TypeInformation.of(Long.class)));
            stored =
                    context.getOperatorStateStore()
                            .getListState(new ListStateDescriptor<>("all", Long.class));
            for (long count : stored.get()) {
                all += count;
            }
        }

        @Override
        public void snapshotState(FunctionSnapshotContext context) throws Exception {
            stored.update(List.of(all));
        }

        @Override
        public String map(Event event) throws Exception {
            ofKey.update(ofKey.value() == null ? 1 : ofKey.value() + 1);
            return event.user() + " " + ofKey.value() + " of " + ++all;
        }
    }

    public static DataStream<String> operatorState(StreamExecutionEnvironment env) {
        return Io.events(env).flatMap(new Fours());
    }

    public static DataStream<String> operatorStateOfEachSubtask(StreamExecutionEnvironment env) {
        return Io.events(env)
                .partitionCustom(
                        (Integer amount, int subtasks) -> Math.floorMod(amount, subtasks),
                        Event::amount)
                .flatMap(new Fours())
                .setParallelism(3);
    }

    public static DataStream<String> operatorStateBesideKeyedState(StreamExecutionEnvironment env) {
        return Io.events(env).keyBy(Event::user).map(new Counts());
    }

    public static DataStream<String> openOnce(StreamExecutionEnvironment env) {
        return Io.events(env)
                .filter(event -> event.item().equals("i0"))
                .broadcast()
                .process(
                        new ProcessFunction<Event, String>() {
                            private final List<String> opened = new ArrayList<>();

                            @Override
                            public void open(OpenContext context) {
                                TaskInfo task = getRuntimeContext().getTaskInfo();
                                opened.add(
                                        task.getIndexOfThisSubtask()
                                                + "/"
                                                + task.getNumberOfParallelSubtasks()
                                                + "/"
                                                + task.getMaxNumberOfParallelSubtasks());
                            }

                            @Override
                            public void processElement(
                                    Event event, Context context, Collector<String> out) {
                                out.collect(opened.toString());
                            }
                        })
                .setParallelism(3);
    }

    public static DataStream<String> openOfAWindowFunction(StreamExecutionEnvironment env) {
        return Inputs.timely(env)
                .keyBy(Event::user)
                .window(TumblingEventTimeWindows.of(Inputs.ms(200)))
                .process(
                        new ProcessWindowFunction<Event, String, String, TimeWindow>() {
                            private TaskInfo task;

                            @Override
                            public void open(OpenContext context) {
                                task = getRuntimeContext().getTaskInfo();
                            }

                            @Override
                            public void process(
                                    String user,
                                    Context context,
                                    Iterable<Event> events,
                                    Collector<String> out) {
                                out.collect(
                                        "@"
                                                + task.getIndexOfThisSubtask()
                                                + " "
                                                + user
                                                + " among "
                                                + task.getNumberOfParallelSubtasks());
                            }
                        })
                .setParallelism(2);
    }
}
