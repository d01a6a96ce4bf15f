package oracle;

import millrace.api.*;
import millrace.values.*;

/** Running results, and windows of a count. */
public final class Reductions {
    /** A POJO within a POJO. */
    public static final class Sale {
        public String user;
        public Price price = new Price();

        @Override
        public String toString() {
            return user + " " + price.net + " " + price.tax;
        }
    }

    public static final class Price {
        public float net;
        public short tax;
    }

    public static DataStream<String> reduce(StreamExecutionEnvironment env) {
        return Inputs.numbered(
                Io.events(env).keyBy(event -> event.amount() % 2 == 0).reduce(Inputs::add));
    }

    public static DataStream<String> byPosition(StreamExecutionEnvironment env) {
        KeyedStream<Tuple3<String, Integer, String>, String> keyed =
                Inputs.triples(Io.events(env)).keyBy(triple -> triple.f0);
        return Inputs.numbered(keyed.sum(1), keyed.min(1), keyed.max(1), keyed.max(2));
    }

    public static DataStream<String> wholeRecordsByPosition(StreamExecutionEnvironment env) {
        KeyedStream<Tuple3<String, Integer, String>, String> keyed =
                Inputs.triples(Io.events(env)).keyBy(triple -> triple.f0);
        return Inputs.numbered(
                keyed.minBy(1), keyed.maxBy(1), keyed.minBy(1, false), keyed.maxBy(1, false));
    }

    public static DataStream<String> byName(StreamExecutionEnvironment env) {
        KeyedStream<Sale, String> keyed =
                Io.events(env)
                        .map(
                                event -> {
                                    Sale sale = new Sale();
                                    sale.user = event.user();
                                    sale.price.net = event.amount() / 3f;
                                    sale.price.tax = (short) (event.at() * 20);
                                    return sale;
                                })
                        .returns(Types.POJO(Sale.class))
                        .keyBy(sale -> sale.user);
        return Inputs.numbered(
                keyed.sum("price.net"),
                keyed.sum("price.tax"),
                keyed.min("price.net"),
                keyed.max("price.net"));
    }

    public static DataStream<String> wholeRecordsByName(StreamExecutionEnvironment env) {
        KeyedStream<Event, String> keyed = Io.events(env).keyBy(Event::user);
        return Inputs.numbered(
                keyed.minBy("amount"),
                keyed.maxBy("amount"),
                keyed.minBy("amount", false),
                keyed.maxBy("amount", false));
    }

    public static DataStream<String> plainNumbers(StreamExecutionEnvironment env) {
        return Inputs.numbered(Io.events(env).map(Event::at).keyBy(at -> at % 3).sum(0));
    }

    public static DataStream<String> countWindows(StreamExecutionEnvironment env) {
        KeyedStream<Event, String> keyed = Io.events(env).keyBy(Event::user);
        return Inputs.numbered(
                keyed.countWindow(3).reduce(Inputs::add), keyed.countWindow(2).maxBy("amount"));
    }

    public static DataStream<String> slidingCountWindows(StreamExecutionEnvironment env) {
        KeyedStream<Event, String> keyed = Io.events(env).keyBy(Event::user);
        WindowFunction<Event, String, String, GlobalWindow> listed =
                new WindowFunction<Event, String, String, GlobalWindow>() {
                    @Override
                    public void apply(
                            String user,
                            GlobalWindow window,
                            Iterable<Event> events,
                            Collector<String> out) {
                        events.forEach(
                                event ->
                                        out.collect(
                                                user
                                                        + " "
                                                        + event.item()
                                                        + " "
                                                        + window.maxTimestamp()));
                    }
                };
        return Inputs.numbered(
                keyed.countWindow(5, 2).reduce(Inputs::add),
                keyed.countWindow(2, 3).apply(listed),
                keyed.countWindow(4, 1).aggregate(new Inputs.Mean()));
    }

    public static DataStream<String> countWindowsOfAll(StreamExecutionEnvironment env) {
        DataStream<Tuple3<String, Integer, String>> triples = Inputs.triples(Io.events(env));
        return Inputs.numbered(
                triples.countWindowAll(7).sum("f1"), triples.countWindowAll(6, 4).minBy(1));
    }

    public static DataStream<String> untilTheEnd(StreamExecutionEnvironment env) {
        return Inputs.numbered(
                Io.events(env)
                        .keyBy(Event::user)
                        .window(GlobalWindows.createWithEndOfStreamTrigger())
                        .reduce(Inputs::add));
    }
}
