import java.time.Duration;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.AggregateFunction;
import org.apache.flink.api.common.functions.FilterFunction;
import org.apache.flink.api.common.functions.FlatMapFunction;
import org.apache.flink.api.common.functions.JoinFunction;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.TypeInformation;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.connector.source.SourceReaderContext;
import org.apache.flink.api.java.tuple.Tuple;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.api.java.tuple.Tuple3;
import org.apache.flink.api.java.tuple.Tuple4;
import org.apache.flink.connector.datagen.source.DataGeneratorSource;
import org.apache.flink.connector.datagen.source.GeneratorFunction;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.sink.v2.DiscardingSink;
import org.apache.flink.streaming.api.functions.windowing.WindowFunction;
import org.apache.flink.streaming.api.windowing.assigners.SlidingEventTimeWindows;
import org.apache.flink.streaming.api.windowing.assigners.TumblingEventTimeWindows;
import org.apache.flink.streaming.api.windowing.windows.TimeWindow;
import org.apache.flink.util.Collector;

/**
 * wc, q5, q7 and q8 of the example "nexmark" for Apache Flink, over endless input. The argument is the query.
 *
 * <p>Parallelism, checkpoints and object reuse are options of the run. As in Millrace's queries, only the fields that are needed cross
 * an exchange, and each subtask drops the rows that cannot be the maximum of their window.
 */
public final class Nexmark {
    private static final Duration SIZE = Duration.ofSeconds(10);
    private static final Duration SLIDE = Duration.ofSeconds(2);
    /** The benchmark reads the metrics of the source by this name. */
    private static final String SOURCE = "input";

    public static void main(String[] args) throws Exception {
        StreamExecutionEnvironment env = StreamExecutionEnvironment.getExecutionEnvironment();
        DataStream<?> rows = switch (args[0]) {
            case "wc" -> wordCounts(env);
            case "q5" -> hotAuctions(events(env));
            case "q7" -> highestBids(events(env));
            case "q8" -> newSellers(events(env));
            default -> throw new IllegalArgumentException("the queries are wc, q5, q7 and q8, not " + args[0]);
        };
        rows.sinkTo(new DiscardingSink<>());
        env.execute(args[0]);
    }

    private static DataStream<?> wordCounts(StreamExecutionEnvironment env) {
        var sentences = new DataGeneratorSource<String>(Input::sentence, Long.MAX_VALUE, Types.STRING);
        return env.fromSource(sentences, WatermarkStrategy.noWatermarks(), SOURCE)
                .flatMap(new Split())
                .keyBy(word -> word, Types.STRING)
                .map(new Count());
    }

    private static DataStream<Object> events(StreamExecutionEnvironment env) {
        var events = new DataGeneratorSource<>(new Events(), Long.MAX_VALUE, Types.GENERIC(Object.class));
        var watermarks = WatermarkStrategy.forMonotonousTimestamps().withTimestampAssigner((event, none) -> time(event));
        return env.fromSource(events, watermarks, SOURCE);
    }

    private static long time(Object event) {
        if (event instanceof Input.Bid bid) {
            return bid.time();
        }
        return event instanceof Input.Auction auction ? auction.time() : ((Input.Person) event).time();
    }

    private static DataStream<?> hotAuctions(DataStream<Object> events) {
        return events.filter(event -> event instanceof Input.Bid)
                .map(bid -> ((Input.Bid) bid).auction(), Types.LONG)
                .keyBy(auction -> auction, Types.LONG)
                .window(SlidingEventTimeWindows.of(SIZE, SLIDE))
                .aggregate(new CountBids(), new WithWindow())
                .filter(new HighestSoFar<>(0, 2, SLIDE))
                .windowAll(TumblingEventTimeWindows.of(SLIDE))
                .maxBy(2);
    }

    private static DataStream<?> highestBids(DataStream<Object> events) {
        TypeInformation<Tuple4<Long, Long, Long, Long>> type = Types.TUPLE(Types.LONG, Types.LONG, Types.LONG, Types.LONG);
        return events.flatMap((event, out) -> {
                    if (event instanceof Input.Bid bid) {
                        out.collect(Tuple4.of(bid.auction(), bid.price(), bid.bidder(), bid.time()));
                    }
                }, type)
                .filter(new HighestSoFar<>(3, 1, SIZE))
                .windowAll(TumblingEventTimeWindows.of(SIZE))
                .maxBy(1);
    }

    private static DataStream<?> newSellers(DataStream<Object> events) {
        DataStream<Tuple2<Long, String>> persons = events.flatMap((event, out) -> {
            if (event instanceof Input.Person person) {
                out.collect(Tuple2.of(person.id(), person.name()));
            }
        }, Types.<Tuple2<Long, String>>TUPLE(Types.LONG, Types.STRING));
        DataStream<Tuple2<Long, Long>> auctions = events.flatMap((event, out) -> {
            if (event instanceof Input.Auction auction) {
                out.collect(Tuple2.of(auction.seller(), auction.reserve()));
            }
        }, Types.<Tuple2<Long, Long>>TUPLE(Types.LONG, Types.LONG));
        JoinFunction<Tuple2<Long, String>, Tuple2<Long, Long>, Tuple3<Long, String, Long>> pair =
                (person, auction) -> Tuple3.of(person.f0, person.f1, auction.f1);
        return persons.join(auctions)
                .where(person -> person.f0, Types.LONG)
                .equalTo(auction -> auction.f0, Types.LONG)
                .window(TumblingEventTimeWindows.of(SIZE))
                .apply(pair, Types.TUPLE(Types.LONG, Types.STRING, Types.LONG));
    }

    /** Generates the events s, s + p and so on. Flink's own numbers are a range for each subtask, whose times would lie far apart. */
    private static final class Events implements GeneratorFunction<Long, Object> {
        private long next;
        private int step;

        @Override
        public void open(SourceReaderContext context) {
            next = context.getIndexOfSubtask();
            step = context.currentParallelism();
        }

        @Override
        public Object map(Long ignored) {
            Object event = Input.event(next);
            next += step;
            return event;
        }
    }

    /** Keeps the rows that exceed all earlier ones of their window. Rows come in the order of their times. */
    private static final class HighestSoFar<T extends Tuple> implements FilterFunction<T> {
        private final int timeField;
        private final int valueField;
        private final long sizeMs;
        private long end = Long.MIN_VALUE;
        private long highest;

        HighestSoFar(int timeField, int valueField, Duration size) {
            this.timeField = timeField;
            this.valueField = valueField;
            this.sizeMs = size.toMillis();
        }

        @Override
        public boolean filter(T row) {
            long time = row.<Long>getField(timeField);
            long value = row.<Long>getField(valueField);
            if (time < end && value <= highest) {
                return false;
            }
            end = (time / sizeMs + 1) * sizeMs;
            highest = value;
            return true;
        }
    }

    private static final class CountBids implements AggregateFunction<Long, Long, Long> {
        @Override
        public Long createAccumulator() {
            return 0L;
        }

        @Override
        public Long add(Long auction, Long count) {
            return count + 1;
        }

        @Override
        public Long getResult(Long count) {
            return count;
        }

        @Override
        public Long merge(Long one, Long other) {
            return one + other;
        }
    }

    private static final class WithWindow implements WindowFunction<Long, Tuple3<Long, Long, Long>, Long, TimeWindow> {
        @Override
        public void apply(Long auction, TimeWindow window, Iterable<Long> count, Collector<Tuple3<Long, Long, Long>> out) {
            out.collect(Tuple3.of(window.getEnd(), auction, count.iterator().next()));
        }
    }

    /** A record for each word of a sentence. */
    private static final class Split implements FlatMapFunction<String, String> {
        @Override
        public void flatMap(String sentence, Collector<String> out) {
            int start = 0;
            for (int end = sentence.indexOf(' '); end >= 0; end = sentence.indexOf(' ', start)) {
                out.collect(sentence.substring(start, end));
                start = end + 1;
            }
            out.collect(sentence.substring(start));
        }
    }

    /** How often each word has come so far. */
    private static final class Count extends RichMapFunction<String, Tuple2<String, Long>> {
        private final Tuple2<String, Long> result = new Tuple2<>();
        private transient ValueState<Long> count;

        @Override
        public void open(OpenContext context) {
            count = getRuntimeContext().getState(new ValueStateDescriptor<>("count", Types.LONG));
        }

        @Override
        public Tuple2<String, Long> map(String word) throws Exception {
            Long before = count.value();
            Long seen = before == null ? 1L : before + 1;
            count.update(seen);
            result.f0 = word;
            result.f1 = seen;
            return result;
        }
    }
}
