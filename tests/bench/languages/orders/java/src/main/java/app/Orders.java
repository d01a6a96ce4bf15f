package app;

import millrace.api.*;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The job in Java. Flink gets this file too, with its own imports. */
public final class Orders {
    private static final int RECENT_MAX = 3;
    private static final Pattern SKU = Pattern.compile("^([A-Z]+)-(\\d+)(?:-([A-Z]+))?$");

    private Orders() {}

    public record Address(String city, String country) {}

    public record Customer(String id, String email, Address address) {}

    public record Item(String sku, long cents, Integer quantity, String note) {}

    public record Order(
            String id, String placed, String status, Customer customer, List<String> tags, List<Item> items, String coupon) {
        long placedMs() {
            return Instant.parse(placed).toEpochMilli();
        }

        List<Line> lines() {
            String domain = customer.email().split("@")[1].toLowerCase(Locale.ROOT);
            int percent = coupon == null ? 100 : 90;

            List<Line> lines = new ArrayList<>();
            for (Item item : items) {
                Matcher sku = SKU.matcher(item.sku());
                if (sku.matches()) {
                    String category = sku.group(1).toLowerCase(Locale.ROOT);
                    String group = customer.address().country() + "/" + domain + "/" + category;
                    int quantity = item.quantity() == null ? 1 : item.quantity();
                    lines.add(new Line(customer.id(), category, group, item.cents() * quantity * percent / 100));
                }
            }
            return lines;
        }
    }

    public record Line(String customer, String category, String group, long cents) {}

    public record Sale(String group, long cents, boolean repeat, long spent) {}

    public static final class Profile {
        public int lines;
        public long spent;
        public List<String> recent = new ArrayList<>();

        Sale add(Line line) {
            boolean isRepeat = recent.contains(line.category());
            lines++;
            spent += line.cents();
            recent.add(line.category());
            if (recent.size() > RECENT_MAX) {
                recent.remove(0);
            }
            return new Sale(line.group(), line.cents(), isRepeat, spent);
        }
    }

    public record Totals(int lines, long cents, int repeats, long most) {
        static final Totals NONE = new Totals(0, 0, 0, 0);

        Totals plus(Sale sale) {
            return new Totals(lines + 1, cents + sale.cents(), repeats + (sale.repeat() ? 1 : 0), Math.max(most, sale.spent()));
        }

        Totals plus(Totals other) {
            return new Totals(lines + other.lines, cents + other.cents, repeats + other.repeats, Math.max(most, other.most));
        }

        Minute of(String group, long start) {
            return new Minute(group, start, lines, cents, repeats, most);
        }
    }

    public record Minute(String group, long start, int lines, long cents, int repeats, long most) {}

    static DataStream<Minute> job(DataStream<Order> orders) {
        return orders.assignTimestampsAndWatermarks(
                        WatermarkStrategy.<Order>forBoundedOutOfOrderness(Duration.ofSeconds(5))
                                .withTimestampAssigner((order, none) -> order.placedMs()))
                .filter(order -> !order.status().equals("cancelled"))
                .flatMap((Order order, Collector<Line> out) -> order.lines().forEach(out::collect))
                .returns(Line.class)
                .keyBy(Line::customer)
                .process(new Profiles())
                .uid("profiles")
                .keyBy(Sale::group)
                .window(TumblingEventTimeWindows.of(Duration.ofMinutes(1)))
                .aggregate(new Add(), new Finish())
                .uid("totals");
    }

    static final class Profiles extends KeyedProcessFunction<String, Line, Sale> {
        private transient ValueState<Profile> state;

        @Override
        public void open(OpenContext context) {
            state = getRuntimeContext().getState(new ValueStateDescriptor<>("profile", Profile.class));
        }

        @Override
        public void processElement(Line line, Context context, Collector<Sale> out) throws Exception {
            Profile profile = state.value();
            if (profile == null) {
                profile = new Profile();
            }
            Sale sale = profile.add(line);
            state.update(profile);
            out.collect(sale);
        }
    }

    static final class Add implements AggregateFunction<Sale, Totals, Totals> {
        @Override
        public Totals createAccumulator() {
            return Totals.NONE;
        }

        @Override
        public Totals add(Sale sale, Totals totals) {
            return totals.plus(sale);
        }

        @Override
        public Totals merge(Totals one, Totals other) {
            return one.plus(other);
        }

        @Override
        public Totals getResult(Totals totals) {
            return totals;
        }
    }

    static final class Finish extends ProcessWindowFunction<Totals, Minute, String, TimeWindow> {
        @Override
        public void process(String group, Context context, Iterable<Totals> totals, Collector<Minute> out) {
            out.collect(totals.iterator().next().of(group, context.window().getStart()));
        }
    }

    /** The job as a plain loop over ordered orders. */
    static final class Loop {
        private static final long WINDOW_MS = 60_000;

        private final Map<String, Profile> profiles = new HashMap<>();
        private final Map<String, Totals> open = new HashMap<>();
        private long start;

        void feed(Order order, Consumer<Minute> out) {
            long time = order.placedMs();
            if (time >= start + WINDOW_MS) {
                open.forEach((group, totals) -> out.accept(totals.of(group, start)));
                open.clear();
                start = time / WINDOW_MS * WINDOW_MS;
            }

            if (!order.status().equals("cancelled")) {
                for (Line line : order.lines()) {
                    Sale sale = profiles.computeIfAbsent(line.customer(), customer -> new Profile()).add(line);
                    open.put(sale.group(), open.getOrDefault(sale.group(), Totals.NONE).plus(sale));
                }
            }
        }
    }
}
