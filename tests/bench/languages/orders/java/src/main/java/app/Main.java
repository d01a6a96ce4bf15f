package app;

import app.Orders.Minute;
import app.Orders.Order;

import millrace.api.*;

/** Runs the job on Millrace. */
public final class Main {
    private Main() {}

    public static void main(String[] args) {
        ParameterTool params = ParameterTool.fromArgs(args);
        StreamExecutionEnvironment env = StreamExecutionEnvironment.getExecutionEnvironment();
        Source<Order> source = FileSource.json(Order.class, params.getRequired("input"));
        DataStream<Order> orders = env.fromSource(source, WatermarkStrategy.noWatermarks(), "orders").uid("orders");
        Orders.Loop loop = new Orders.Loop();
        DataStream<Minute> rows =
                params.has("loop")
                        ? orders.flatMap((Order order, Collector<Minute> out) -> loop.feed(order, out::collect))
                        : Orders.job(orders);
        rows.sinkTo(FileSink.json(params.getRequired("output"))).uid("rows");
        env.execute();
    }
}
