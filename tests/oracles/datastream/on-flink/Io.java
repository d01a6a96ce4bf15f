package oracle;

import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.connector.sink2.Sink;
import org.apache.flink.api.connector.sink2.SinkWriter;
import org.apache.flink.connector.datagen.source.DataGeneratorSource;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/**
 * Flink's source and sink. The cluster is in this JVM, so they share static fields with the test.
 */
final class Io {
    static final Queue<String> ROWS = new ConcurrentLinkedQueue<>();
    static volatile List<Event> input;

    /** The input ends once the sink has this number of rows. */
    static volatile int awaited;

    private Io() {}

    static DataGeneratorSource<Event> source() {
        return source(input.size());
    }

    private static DataGeneratorSource<Event> source(int count) {
        return new DataGeneratorSource<>(Io::read, count, Types.POJO(Event.class));
    }

    private static Event read(Long index) throws InterruptedException {
        if (index < input.size()) {
            return input.get(index.intValue());
        }
        while (ROWS.size() < awaited) {
            Thread.sleep(10);
        }
        return new Event("", "", 0, 0);
    }

    /** One further record holds the input open, and is dropped. */
    static DataStream<Event> events(StreamExecutionEnvironment env) {
        return env.fromSource(source(input.size() + 1), WatermarkStrategy.noWatermarks(), "events")
                .filter(event -> !event.user().isEmpty());
    }

    static Sink<String> sink() {
        return context ->
                new SinkWriter<>() {
                    @Override
                    public void write(String row, Context context) {
                        ROWS.add(row);
                    }

                    @Override
                    public void flush(boolean isLast) {}

                    @Override
                    public void close() {}
                };
    }
}
