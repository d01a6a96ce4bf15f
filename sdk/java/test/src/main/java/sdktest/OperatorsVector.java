package sdktest;

import millrace.api.AggregateFunction;
import millrace.api.Collector;
import millrace.api.DataStream;
import millrace.api.EventTimeSessionWindows;
import millrace.api.FileSource;
import millrace.api.Format;
import millrace.api.HttpLookup;
import millrace.api.KafkaRecord;
import millrace.api.KafkaSink;
import millrace.api.KafkaSource;
import millrace.api.KeyedStream;
import millrace.api.MapFunction;
import millrace.api.ProcessWindowFunction;
import millrace.api.ReduceFunction;
import millrace.api.Sink;
import millrace.api.SlidingEventTimeWindows;
import millrace.api.Source;
import millrace.api.StreamExecutionEnvironment;
import millrace.api.TimeWindow;
import millrace.api.TumblingEventTimeWindows;
import millrace.api.WatermarkStrategy;
import millrace.values.Tuple2;

import java.time.Duration;

/** The application of sdk/vectors/operators.json. */
final class OperatorsVector {
    record Order(String user, String item, int count, long at) {}

    record User(String id, String name) {}

    record Price(String item, int price) {}

    record Hop(int n) {}

    private OperatorsVector() {}

    static void describe(StreamExecutionEnvironment env, boolean looksUp) {
        DataStream<Order> orders = Tests.read(env, FileSource.json(Order.class, "in"), "orders");
        DataStream<User> users = Tests.read(env, FileSource.json(User.class, "in"), "users");
        var prices =
                Tests.read(env, FileSource.json(Price.class, "in"), "prices")
                        .broadcast(OrderFunctions.PRICES);
        var keyed =
                orders.assignTimestampsAndWatermarks(
                                WatermarkStrategy.<Order>forBoundedOutOfOrderness(
                                                Duration.ofSeconds(10))
                                        .withTimestampAssigner((order, none) -> order.at))
                        .keyBy(Order::user);
        Tests.write(keyed.process(new OrderFunctions.Stock()), "stock");
        Tests.write(
                keyed.connect(users.keyBy(User::id)).process(new OrderFunctions.Named()), "named");
        Tests.write(keyed.connect(prices).process(new OrderFunctions.Priced()), "priced");
        Tests.write(orders.connect(users).map(new OrderFunctions.Both()), "both");
        Tests.write(orders.connect(prices).process(new OrderFunctions.Shared()), "shared");
        windows(keyed);
        DataStream<String> items = orders.rebalance().map(Order::item);
        Tests.write(
                items.partitionCustom(OwnParts.Placed::subtaskOf, String::length)
                        .filter(new OwnParts.Placed()),
                "spread");
        kafka(env);
        if (looksUp) {
            Tests.write(
                    items.lookup(HttpLookup.ofText("http://shop/{}"))
                            .name("looked")
                            .map(
                                    answer ->
                                            answer.input()
                                                    + " "
                                                    + answer.status()
                                                    + " "
                                                    + answer.body()),
                    "looked");
        }
    }

    private static void windows(KeyedStream<Order, String> keyed) {
        ReduceFunction<Order> add = (a, b) -> new Order(a.user, "", a.count + b.count, 0);
        MapFunction<Order, String> shown = order -> order.user + " " + order.count;
        Tests.write(keyed.countWindow(2).reduce(add).map(shown), "pairs");
        Tests.write(
                keyed.window(TumblingEventTimeWindows.of(Duration.ofSeconds(10)))
                        .trigger(new OwnParts.EverySecond())
                        .reduce(add)
                        .map(shown),
                "early");
        Tests.write(
                keyed.window(EventTimeSessionWindows.withGap(Duration.ofSeconds(1)))
                        .aggregate(new Total(), new Shown()),
                "sessions");
        Tests.write(
                keyed.window(
                                SlidingEventTimeWindows.of(
                                        Duration.ofSeconds(4), Duration.ofSeconds(2)))
                        .aggregate(new Total(), new Shown()),
                "sliding");
    }

    private static void kafka(StreamExecutionEnvironment env) {
        Tests.read(env, Source.of("kafka", Format.bytes()), "blobs")
                .map(
                        blob -> {
                            byte[] reversed = new byte[blob.length];
                            for (int i = 0; i < blob.length; i++) {
                                reversed[i] = blob[blob.length - 1 - i];
                            }
                            return reversed;
                        })
                .sinkTo(Sink.of("kafka", Format.bytes()))
                .name("bytes");
        var format = Format.records(Format.text(), Format.json(Hop.class));
        var source =
                KafkaSource.<KafkaRecord<String, Hop>>builder()
                        .setBootstrapServers("broker:9092")
                        .setTopics("in")
                        .setDeserializer(format)
                        .build();
        var sink =
                KafkaSink.<KafkaRecord<String, Hop>>builder()
                        .setBootstrapServers("broker:9092")
                        .setTopic("out")
                        .setRecordSerializer(format)
                        .build();
        Tests.read(env, source, "topic")
                .map(
                        record -> {
                            record.headers().add(Tuple2.of("hop", new byte[] {'2'}));
                            return new KafkaRecord<>(
                                    record.key() == null ? null : record.key().toUpperCase(),
                                    record.value() == null ? null : new Hop(record.value().n + 1),
                                    record.headers());
                        })
                .sinkTo(sink)
                .name("records");
    }

    private static final class Total implements AggregateFunction<Order, Long, Long> {
        @Override
        public Long createAccumulator() {
            return 0L;
        }

        @Override
        public Long add(Order order, Long sum) {
            return sum + order.count;
        }

        @Override
        public Long getResult(Long sum) {
            return sum;
        }

        @Override
        public Long merge(Long a, Long b) {
            return a + b;
        }
    }

    private static final class Shown
            extends ProcessWindowFunction<Long, String, String, TimeWindow> {
        @Override
        public void process(
                String user, Context context, Iterable<Long> sums, Collector<String> out) {
            out.collect(
                    user
                            + " "
                            + context.window().getStart()
                            + " "
                            + context.window().getEnd()
                            + " "
                            + sums.iterator().next());
        }
    }
}
