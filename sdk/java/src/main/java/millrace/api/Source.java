package millrace.api;

import java.util.Map;

/** A connector that reads records. */
public class Source<T> {
    final String connector;
    final Format<T> format;
    final Map<String, Object> options;

    Source(String connector, Format<T> format, Map<String, Object> options) {
        this.connector = connector;
        this.format = format;
        this.options = options;
    }

    /** Returns any source of {@code docs/connect/connectors.md}, by its name. */
    public static <T> Source<T> of(String connector, Format<T> format) {
        return new Source<>(connector, format, Plan.fields());
    }

    /** Sets an option of {@code docs/connect/connectors.md}. A table is a Map. */
    public final Source<T> option(String name, Object value) {
        options.put(name, value);
        return this;
    }

    /** Adds the connector's function and returns its number; null if the host has the code. */
    Integer register(Plan plan) {
        return null;
    }
}
