package oracle;

import millrace.api.*;

/** Triggers of the SDK and of the application. */
public final class Triggers {
    /**
     * Fires early when the amounts reach a limit, drops a window for a negative one, and fires at
     * the end.
     */
    static final class Limit extends Trigger<Event, TimeWindow> {
        private final ReducingStateDescriptor<Integer> sum =
                new ReducingStateDescriptor<>("sum", Integer::sum, Types.INT);
        private final Trigger<Object, TimeWindow> atTheEnd = EventTimeTrigger.create();

        @Override
        public TriggerResult onElement(
                Event event, long time, TimeWindow window, TriggerContext context)
                throws Exception {
            TriggerResult usual = atTheEnd.onElement(event, time, window, context);
            ReducingState<Integer> amounts = context.getPartitionedState(sum);
            amounts.add(event.amount());
            if (amounts.get() >= 5) {
                amounts.clear();
                return TriggerResult.FIRE;
            }
            return event.amount() < 0 && !usual.isFire() && !usual.isPurge()
                    ? TriggerResult.PURGE
                    : usual;
        }

        @Override
        public TriggerResult onEventTime(long time, TimeWindow window, TriggerContext context)
                throws Exception {
            return atTheEnd.onEventTime(time, window, context);
        }

        @Override
        public TriggerResult onProcessingTime(long time, TimeWindow window, TriggerContext context)
                throws Exception {
            return atTheEnd.onProcessingTime(time, window, context);
        }

        @Override
        public boolean canMerge() {
            return atTheEnd.canMerge();
        }

        @Override
        public void onMerge(TimeWindow window, OnMergeContext context) throws Exception {
            context.mergePartitionedState(sum);
            atTheEnd.onMerge(window, context);
        }

        @Override
        public void clear(TimeWindow window, TriggerContext context) throws Exception {
            context.getPartitionedState(sum).clear();
            atTheEnd.clear(window, context);
        }
    }

    /** Fires when a key has had no record for a while. */
    static final class Silence extends Trigger<Object, GlobalWindow> {
        private final ValueStateDescriptor<Long> due =
                new ValueStateDescriptor<>("due", Long.class);

        @Override
        public TriggerResult onElement(
                Object element, long time, GlobalWindow window, TriggerContext context)
                throws Exception {
            ValueState<Long> timer = context.getPartitionedState(due);
            if (timer.value() != null) {
                context.deleteEventTimeTimer(timer.value());
            }
            timer.update(Math.max(time, context.getCurrentWatermark()) + 80);
            context.registerEventTimeTimer(timer.value());
            return TriggerResult.CONTINUE;
        }

        @Override
        public TriggerResult onEventTime(long time, GlobalWindow window, TriggerContext context) {
            return TriggerResult.FIRE_AND_PURGE;
        }

        @Override
        public TriggerResult onProcessingTime(
                long time, GlobalWindow window, TriggerContext context) {
            return TriggerResult.CONTINUE;
        }

        @Override
        public void clear(GlobalWindow window, TriggerContext context) {}
    }

    public static DataStream<String> byCount(StreamExecutionEnvironment env) {
        DataStream<Event> events = Inputs.timely(env);
        return Inputs.numbered(
                events.keyBy(Event::user)
                        .window(TumblingEventTimeWindows.of(Inputs.ms(400)))
                        .trigger(CountTrigger.of(2))
                        .process(new Inputs.Listed()),
                events.windowAll(GlobalWindows.create())
                        .trigger(PurgingTrigger.of(CountTrigger.of(5)))
                        .reduce(Inputs::add));
    }

    @Programs.RecordByRecord
    public static DataStream<String> atIntervals(StreamExecutionEnvironment env) {
        return Inputs.hasty(env)
                .keyBy(Event::user)
                .window(TumblingEventTimeWindows.of(Inputs.ms(400)))
                .trigger(ContinuousEventTimeTrigger.of(Inputs.ms(150)))
                .process(new Inputs.Listed());
    }

    public static DataStream<String> ownTrigger(StreamExecutionEnvironment env) {
        KeyedStream<Event, String> keyed = Inputs.timely(env).keyBy(Event::user);
        return Inputs.numbered(
                keyed.window(TumblingEventTimeWindows.of(Inputs.ms(500)))
                        .trigger(new Limit())
                        .process(new Inputs.Listed()),
                keyed.window(SlidingEventTimeWindows.of(Inputs.ms(600), Inputs.ms(300)))
                        .trigger(PurgingTrigger.of(new Limit()))
                        .reduce(Inputs::add));
    }

    @Programs.RecordByRecord
    public static DataStream<String> ownTriggerOfSessions(StreamExecutionEnvironment env) {
        return Inputs.hasty(env)
                .keyBy(event -> "u" + event.at() / 5 % 2)
                .window(EventTimeSessionWindows.withGap(Inputs.ms(15)))
                .allowedLateness(Inputs.ms(40))
                .trigger(new Limit())
                .process(new Inputs.Listed());
    }

    @Programs.RecordByRecord
    public static DataStream<String> ownTriggerOfGlobalWindows(StreamExecutionEnvironment env) {
        return Inputs.numbered(
                Inputs.hasty(env)
                        .keyBy(Event::user)
                        .window(GlobalWindows.create())
                        .trigger(new Silence())
                        .reduce(Inputs::add));
    }
}
