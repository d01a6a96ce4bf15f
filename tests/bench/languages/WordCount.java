package app;

import millrace.api.Collector;
import millrace.api.DataStream;
import millrace.api.Format;
import millrace.api.KeyedProcessFunction;
import millrace.api.MapState;
import millrace.api.MapStateDescriptor;
import millrace.api.OpenContext;
import millrace.api.ParameterTool;
import millrace.api.Sink;
import millrace.api.Source;
import millrace.api.StreamExecutionEnvironment;
import millrace.api.WatermarkStrategy;
import millrace.values.Tuple2;

/**
 * Counts generated numbers by their last three digits, or with {@code --entries} in one map state
 * of that size. Replaces the main class of a new project, and so has its name.
 */
public final class WordCount {
    private WordCount() {}

    public static void main(String[] args) {
        ParameterTool params = ParameterTool.fromArgs(args);
        StreamExecutionEnvironment env = StreamExecutionEnvironment.getExecutionEnvironment();
        Source<String> source =
                Source.of("datagen", Format.text())
                        .option("rows", params.getLong("rows", 0))
                        .option("rows-per-second", params.getLong("rate", 0));
        DataStream<String> numbers =
                env.fromSource(source, WatermarkStrategy.noWatermarks(), "numbers");
        int entries = params.getInt("entries", 0);
        DataStream<Long> counts =
                entries > 0
                        ? numbers.keyBy(number -> "all").process(new Update(entries))
                        : numbers.map(number -> Tuple2.of(ending(number), 1L))
                                .keyBy(counted -> counted.f0)
                                .sum(1)
                                .map(counted -> counted.f1);
        counts.sinkTo(Sink.of("discard", Format.json(Long.class)));
        env.execute();
    }

    private static String ending(String number) {
        return number.substring(Math.max(number.length() - 3, 0));
    }

    private static final class Update extends KeyedProcessFunction<String, String, Long> {
        private final int entries;
        private MapState<Integer, Long> counts;

        Update(int entries) {
            this.entries = entries;
        }

        @Override
        public void open(OpenContext context) {
            counts = getRuntimeContext().getMapState(new MapStateDescriptor<>("counts"));
        }

        @Override
        public void processElement(String number, Context context, Collector<Long> out) {
            int entry = Integer.parseInt(number) % entries;
            Long before = counts.get(entry);
            long count = before == null ? 1 : before + 1;
            counts.put(entry, count);
            out.collect(count);
        }
    }
}
