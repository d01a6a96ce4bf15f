package sdktest;

import millrace.api.BroadcastProcessFunction;
import millrace.api.CoMapFunction;
import millrace.api.Collector;
import millrace.api.KeyedBroadcastProcessFunction;
import millrace.api.KeyedCoProcessFunction;
import millrace.api.KeyedProcessFunction;
import millrace.api.ListState;
import millrace.api.ListStateDescriptor;
import millrace.api.MapState;
import millrace.api.MapStateDescriptor;
import millrace.api.OpenContext;
import millrace.api.ValueState;
import millrace.api.ValueStateDescriptor;

import sdktest.OperatorsVector.Order;
import sdktest.OperatorsVector.Price;
import sdktest.OperatorsVector.User;

import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;

/** The process functions of {@link OperatorsVector}. */
final class OrderFunctions {
    static final MapStateDescriptor<String, Integer> PRICES = new MapStateDescriptor<>("prices");
    private static final ListStateDescriptor<Order> SEEN =
            new ListStateDescriptor<>("seen", Order.class);
    private static final long END = 10_000;

    private OrderFunctions() {}

    static final class Stock extends KeyedProcessFunction<String, Order, String> {
        private MapState<String, Integer> items;
        private ListState<Order> seen;

        @Override
        public void open(OpenContext context) {
            items = getRuntimeContext().getMapState(new MapStateDescriptor<>("items"));
            seen = getRuntimeContext().getListState(SEEN);
        }

        @Override
        public void processElement(Order order, Context context, Collector<String> out) {
            items.put(
                    order.item(),
                    order.count() + (items.contains(order.item()) ? items.get(order.item()) : 0));
            for (Iterator<Integer> counts = items.values().iterator(); counts.hasNext(); ) {
                if (counts.next() == 0) {
                    counts.remove();
                }
            }
            seen.add(order);
            context.timerService().registerEventTimeTimer(END);
        }

        @Override
        public void onTimer(long time, OnTimerContext context, Collector<String> out) {
            List<String> counts = new ArrayList<>();
            items.entries().forEach(entry -> counts.add(entry.getKey() + "=" + entry.getValue()));
            out.collect(
                    context.getCurrentKey()
                            + " "
                            + String.join(",", counts)
                            + " "
                            + seen.get().stream()
                                    .map(Order::item)
                                    .collect(Collectors.joining(",")));
        }
    }

    static final class Named extends KeyedCoProcessFunction<String, Order, User, String> {
        private ValueState<String> name;
        private ListState<Order> seen;

        @Override
        public void open(OpenContext context) {
            name = getRuntimeContext().getState(new ValueStateDescriptor<>("name"));
            seen = getRuntimeContext().getListState(SEEN);
        }

        @Override
        public void processElement1(Order order, Context context, Collector<String> out) {
            seen.add(order);
            context.timerService().registerEventTimeTimer(END);
        }

        @Override
        public void processElement2(User user, Context context, Collector<String> out) {
            name.update(user.name());
            context.timerService().registerEventTimeTimer(END);
        }

        @Override
        public void onTimer(long time, OnTimerContext context, Collector<String> out) {
            out.collect(Objects.toString(name.value(), "?") + " " + seen.get().size());
        }
    }

    static final class Priced extends KeyedBroadcastProcessFunction<String, Order, Price, String> {
        @Override
        public void open(OpenContext context) {
            getRuntimeContext().getListState(SEEN);
        }

        @Override
        public void processElement(Order order, ReadOnlyContext context, Collector<String> out) {
            getRuntimeContext().getListState(SEEN).add(order);
            context.timerService().registerEventTimeTimer(END);
        }

        @Override
        public void processBroadcastElement(Price price, Context context, Collector<String> out) {
            context.getBroadcastState(PRICES).put(price.item(), price.price());
        }

        @Override
        public void onTimer(long time, OnTimerContext context, Collector<String> out) {
            int total = 0;
            for (Order order : getRuntimeContext().getListState(SEEN).get()) {
                Integer price = context.getBroadcastState(PRICES).get(order.item());
                total += price == null ? 0 : price * order.count();
            }
            out.collect(context.getCurrentKey() + " " + total);
        }
    }

    static final class Shared extends BroadcastProcessFunction<Order, Price, String> {
        @Override
        public void processElement(Order order, ReadOnlyContext context, Collector<String> out) {
            out.collect(order.item());
        }

        @Override
        public void processBroadcastElement(Price price, Context context, Collector<String> out) {
            context.getBroadcastState(PRICES).put(price.item(), price.price());
        }
    }

    static final class Both implements CoMapFunction<Order, User, String> {
        @Override
        public String map1(Order order) {
            return "order " + order.item();
        }

        @Override
        public String map2(User user) {
            return "user " + user.name();
        }
    }
}
