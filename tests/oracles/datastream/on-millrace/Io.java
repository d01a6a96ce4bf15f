package oracle;

import millrace.api.*;

/** Millrace's source and sink, which a test replaces by their names. */
final class Io {
    private Io() {}

    static Source<Event> source() {
        return FileSource.json(Event.class, "in");
    }

    static DataStream<Event> events(StreamExecutionEnvironment env) {
        return env.fromSource(source(), WatermarkStrategy.noWatermarks(), "events");
    }

    static Sink<String> sink() {
        return FileSink.lines("out");
    }
}
