import java.lang.management.ManagementFactory;
import java.util.Arrays;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.core.fs.FileSystem;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.KeyedProcessFunction;
import org.apache.flink.streaming.api.functions.sink.v2.DiscardingSink;
import org.apache.flink.util.Collector;

/** The query "keys" of the example "nexmark" for Apache Flink. Arguments: KEYS RECORDS ORDER OPTION=VALUE... Prints processor seconds. */
public final class Keys {
    private static final long WARM_UP_KEYS = 200_000;

    static final class Count extends KeyedProcessFunction<String, String, Long> {
        private transient ValueState<Long> count;

        @Override
        public void open(OpenContext context) {
            count = getRuntimeContext().getState(new ValueStateDescriptor<>("count", Types.LONG));
        }

        @Override
        public void processElement(String key, Context context, Collector<Long> out) throws Exception {
            Long before = count.value();
            long now = before == null ? 1 : before + 1;
            count.update(now);
            out.collect(now);
        }
    }

    /** ForSt keeps its files in the shared storage only for this API. */
    static final class AsynchronousCount extends KeyedProcessFunction<String, String, Long> {
        private transient org.apache.flink.api.common.state.v2.ValueState<Long> count;

        @Override
        public void open(OpenContext context) {
            count = getRuntimeContext().getState(new org.apache.flink.api.common.state.v2.ValueStateDescriptor<>("count", Types.LONG));
        }

        @Override
        public void processElement(String key, Context context, Collector<Long> out) {
            count.asyncValue().thenAccept(before -> {
                long now = before == null ? 1 : before + 1;
                count.asyncUpdate(now);
                out.collect(now);
            });
        }
    }

    private static String key(long index, long keys, String order) {
        if (order.equals("ascending")) {
            return "key-" + index % keys;
        }
        long mixed = index * 0x9e3779b97f4a7c15L;
        double fraction = ((mixed ^ mixed >>> 32) * 0xbf58476d1ce4e5b9L >>> 11) / (double) (1L << 53);
        long rank = index < keys ? index : order.equals("random") ? (long) (fraction * keys) : (long) Math.pow(keys, fraction) - 1;
        return "key-" + rank * 2_654_435_761L % keys;
    }

    private static void run(long keys, long records, String order, Configuration options) throws Exception {
        var env = StreamExecutionEnvironment.createLocalEnvironment(1, options);
        var keyed = env.fromSequence(0, records - 1).map(index -> key(index, keys, order)).keyBy(key -> key);
        boolean isForSt = options.getString("state.backend.type", "").equals("forst");
        (isForSt ? keyed.enableAsyncState().process(new AsynchronousCount()) : keyed.process(new Count())).sinkTo(new DiscardingSink<>());
        env.execute();
    }

    public static void main(String[] args) throws Exception {
        var options = new Configuration();
        Arrays.stream(args).skip(3).map(option -> option.split("=", 2)).forEach(option -> options.setString(option[0], option[1]));
        FileSystem.initialize(options, null);
        var system = (com.sun.management.OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
        run(WARM_UP_KEYS, 2 * WARM_UP_KEYS, args[2], options);
        long before = system.getProcessCpuTime();
        run(Long.parseLong(args[0]), Long.parseLong(args[1]), args[2], options);
        System.out.println((system.getProcessCpuTime() - before) / 1e9);
        // Hadoop's shutdown hook would use a class loader that Flink has closed.
        Runtime.getRuntime().halt(0);
    }
}
