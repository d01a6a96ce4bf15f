package millrace.api;

import millrace.values.Conversions;
import millrace.values.Shape;

import java.util.List;
import java.util.Map;

/** Reads files of the host. Paths may be folders and globs. */
public final class FileSource {
    private FileSource() {}

    private static <T> Source<T> of(Format<T> format, String layout, String[] paths) {
        return Source.of("file", format).option("paths", List.of(paths)).option("format", layout);
    }

    /** Each line is a record. */
    public static Source<String> lines(String... paths) {
        return of(Format.text(), "lines", paths);
    }

    /** Each line is a JSON value. */
    public static <T> Source<T> json(Class<T> type, String... paths) {
        return of(Format.json(type), "json-lines", paths);
    }

    /**
     * Each row is a record or a POJO. The first row of a file names its columns, and those of the
     * fields are read.
     */
    public static <T> Source<T> csv(Class<T> type, String... paths) {
        Format<T> format =
                new Format<>("csv", row -> Conversions.convertRow((Map<?, ?>) row, type), Map.of());
        return of(format.giving(type), "csv", paths).option("columns", Shape.fieldsOf(type));
    }
}
