package millrace.api;

import java.util.Map;

/** A connector that writes records. */
public class Sink<T> {
    final String connector;
    final Format<T> format;
    final Map<String, Object> options;

    Sink(String connector, Format<T> format, Map<String, Object> options) {
        this.connector = connector;
        this.format = format;
        this.options = options;
    }

    /** Returns any sink of {@code docs/connect/connectors.md}, by its name. */
    public static <T> Sink<T> of(String connector, Format<T> format) {
        return new Sink<>(connector, format, Plan.fields());
    }

    /** Sets an option of {@code docs/connect/connectors.md}. A table is a Map. */
    public final Sink<T> option(String name, Object value) {
        options.put(name, value);
        return this;
    }

    /** Adds the connector's function and returns its number; null if the host has the code. */
    Integer register(Plan plan) {
        return null;
    }
}
