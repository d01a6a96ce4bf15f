package oracle;

import millrace.api.*;

/**
 * Processing time. Each user has one record, so that the rows do not depend on a machine's speed.
 */
public final class Clocks {
    static final class Length implements WindowFunction<Event, String, String, TimeWindow> {
        private final long grid;

        Length(long grid) {
            this.grid = grid;
        }

        @Override
        public void apply(
                String user, TimeWindow window, Iterable<Event> events, Collector<String> out) {
            out.collect(
                    Inputs.items(events)
                            + " lasts "
                            + (window.getEnd() - window.getStart())
                            + " from "
                            + Math.floorMod(window.getStart(), grid));
        }
    }

    /** Fires soon after a record, by the second of two timers. */
    static final class Soon extends Trigger<Object, GlobalWindow> {
        @Override
        public TriggerResult onElement(
                Object element, long time, GlobalWindow window, TriggerContext context) {
            long now = context.getCurrentProcessingTime();
            context.registerProcessingTimeTimer(now + 10);
            context.registerProcessingTimeTimer(now + 20);
            context.deleteProcessingTimeTimer(now + 10);
            return TriggerResult.CONTINUE;
        }

        @Override
        public TriggerResult onProcessingTime(
                long time, GlobalWindow window, TriggerContext context) {
            return TriggerResult.FIRE;
        }

        @Override
        public TriggerResult onEventTime(long time, GlobalWindow window, TriggerContext context) {
            return TriggerResult.CONTINUE;
        }

        @Override
        public void clear(GlobalWindow window, TriggerContext context) {}
    }

    private static KeyedStream<Event, String> firsts(StreamExecutionEnvironment env) {
        return Io.events(env)
                .filter(event -> event.item().substring(1).equals(event.user().substring(1)))
                .keyBy(Event::user);
    }

    @Programs.Waits(1)
    public static DataStream<String> timers(StreamExecutionEnvironment env) {
        return firsts(env)
                .process(
                        new KeyedProcessFunction<String, Event, String>() {
                            @Override
                            public void processElement(
                                    Event event, Context context, Collector<String> out) {
                                TimerService timers = context.timerService();
                                long now = timers.currentProcessingTime();
                                timers.registerProcessingTimeTimer(now + 10);
                                timers.registerProcessingTimeTimer(now + 20);
                                timers.deleteProcessingTimeTimer(now + 10);
                            }

                            @Override
                            public void onTimer(
                                    long time, OnTimerContext context, Collector<String> out) {
                                out.collect(
                                        context.getCurrentKey()
                                                + " "
                                                + context.timeDomain()
                                                + " "
                                                + (time - context.timestamp()));
                            }
                        });
    }

    @Programs.Waits(8)
    public static DataStream<String> windows(StreamExecutionEnvironment env) {
        KeyedStream<Event, String> keyed = firsts(env);
        return Inputs.numbered(
                keyed.window(TumblingProcessingTimeWindows.of(Inputs.ms(50))).apply(new Length(50)),
                keyed.window(TumblingProcessingTimeWindows.of(Inputs.ms(50), Inputs.ms(7)))
                        .apply(new Length(50)),
                keyed.window(SlidingProcessingTimeWindows.of(Inputs.ms(40), Inputs.ms(20)))
                        .apply(new Length(20)),
                keyed.window(
                                SlidingProcessingTimeWindows.of(
                                        Inputs.ms(40), Inputs.ms(20), Inputs.ms(3)))
                        .apply(new Length(20)),
                keyed.window(ProcessingTimeSessionWindows.withGap(Inputs.ms(300)))
                        .apply(new Length(1)),
                keyed.window(
                                ProcessingTimeSessionWindows.withDynamicGap(
                                        event -> 310 + event.amount()))
                        .apply(new Length(1)));
    }

    @Programs.Waits(2)
    public static DataStream<String> triggers(StreamExecutionEnvironment env) {
        KeyedStream<Event, String> keyed = firsts(env);
        return Inputs.numbered(
                keyed.window(GlobalWindows.create()).trigger(new Soon()).reduce(Inputs::add),
                keyed.window(GlobalWindows.create())
                        .trigger(
                                PurgingTrigger.of(
                                        ContinuousProcessingTimeTrigger.of(Inputs.ms(100))))
                        .reduce(Inputs::add));
    }
}
