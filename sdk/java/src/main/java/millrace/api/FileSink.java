package millrace.api;

import java.util.Map;

/** Writes files to a folder of the host, exactly once. */
public final class FileSink {
    private FileSink() {}

    /** Each record is a line. */
    public static Sink<String> lines(String folder) {
        return Sink.of("file", Format.text()).option("path", folder);
    }

    /** Each record is a line of JSON. */
    public static Sink<Object> json(String folder) {
        return Sink.of("file", Format.json(Object.class))
                .option("path", folder)
                .option("suffix", ".jsonl");
    }

    /** Each record, a tuple or a list, is a row. */
    public static Sink<Object> csv(String folder) {
        return Sink.of("file", new Format<>("csv", null, Map.of()))
                .option("path", folder)
                .option("suffix", ".csv");
    }
}
