package oracle;

import millrace.api.*;
import millrace.values.*;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** The input of the programs, with event time. */
final class Inputs {
    private Inputs() {}

    static Duration ms(long ms) {
        return Duration.ofMillis(ms);
    }

    /** No record is late, so it does not matter when watermarks are sent. */
    static DataStream<Event> timely(StreamExecutionEnvironment env) {
        return Io.events(env)
                .assignTimestampsAndWatermarks(
                        WatermarkStrategy.<Event>forBoundedOutOfOrderness(ms(Event.DELAY_MS))
                                .withTimestampAssigner((event, earlier) -> event.at()));
    }

    /** A watermark follows each record at once, so those out of order are late. */
    static DataStream<Event> hasty(StreamExecutionEnvironment env) {
        return Io.events(env)
                .assignTimestampsAndWatermarks(
                        WatermarkStrategy.<Event>forGenerator(context -> new Hasty())
                                .withTimestampAssigner((event, earlier) -> event.at()));
    }

    static DataStream<Tuple3<String, Integer, String>> triples(DataStream<Event> events) {
        return events.map(event -> Tuple3.of(event.user(), event.amount(), event.item()))
                .returns(Types.TUPLE(Types.STRING, Types.INT, Types.STRING));
    }

    /** Returns the records of all streams as text, each after the position of its stream. */
    static DataStream<String> numbered(DataStream<?>... streams) {
        DataStream<String> all = null;
        for (int i = 0; i < streams.length; i++) {
            DataStream<String> rows = labelled(i + " ", streams[i]);
            all = all == null ? rows : all.union(rows);
        }
        return all;
    }

    private static <T> DataStream<String> labelled(String label, DataStream<T> stream) {
        return stream.map(record -> label + record).returns(Types.STRING);
    }

    static String items(Iterable<Event> events) {
        List<String> items = new ArrayList<>();
        events.forEach(event -> items.add(event.item()));
        items.sort(null);
        return String.join(",", items);
    }

    static Event add(Event a, Event b) {
        return new Event(a.user(), "sum", a.amount() + b.amount(), Math.max(a.at(), b.at()));
    }

    static final class Hasty implements WatermarkGenerator<Event> {
        @Override
        public void onEvent(Event event, long time, WatermarkOutput output) {
            output.emitWatermark(new Watermark(time - 1));
        }

        @Override
        public void onPeriodicEmit(WatermarkOutput output) {}
    }

    /** Lists a window's records. */
    static final class Listed extends ProcessWindowFunction<Event, String, String, TimeWindow> {
        @Override
        public void process(
                String user, Context context, Iterable<Event> events, Collector<String> out) {
            out.collect(
                    user
                            + " "
                            + context.window().getStart()
                            + ".."
                            + context.window().getEnd()
                            + " "
                            + items(events));
        }
    }

    static final class Mean implements AggregateFunction<Event, Tuple2<Long, Long>, Double> {
        @Override
        public Tuple2<Long, Long> createAccumulator() {
            return Tuple2.of(0L, 0L);
        }

        @Override
        public Tuple2<Long, Long> add(Event event, Tuple2<Long, Long> sums) {
            sums.f0 += event.amount();
            sums.f1++;
            return sums;
        }

        @Override
        public Double getResult(Tuple2<Long, Long> sums) {
            return (double) sums.f0 / sums.f1;
        }

        @Override
        public Tuple2<Long, Long> merge(Tuple2<Long, Long> a, Tuple2<Long, Long> b) {
            return new Tuple2<>(a.f0 + b.f0, a.f1 + b.f1);
        }
    }
}
