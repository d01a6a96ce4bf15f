package millrace.api;

import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import java.util.List;
import java.util.Objects;

/** One call of a function: its input and its reply ({@code sdk/core/src/functions.rs}). */
final class Batch {
    /** Code that may throw what a user's function throws. */
    interface Step<T> {
        void accept(T value) throws Exception;
    }

    final String input;
    final StringBuilder out = new StringBuilder();

    /** The record that a failure would be about, or null. */
    Object record;

    private final ValueWriter values = new ValueWriter(out, ValueWriter.Mode.VALUE);

    Batch(String input) {
        this.input = input;
    }

    @SuppressWarnings("unchecked")
    static <T> T cast(Object value) {
        return (T) value;
    }

    static <T> T item(Object list, int index) {
        return cast(((List<?>) list).get(index));
    }

    /** Replies with a list, to which each record of the input adds one item. */
    <T> void eachRecord(Step<T> step) throws Exception {
        each(ValueReader.read(input), step);
    }

    /** Writes a list, to which each of the records adds one item. */
    <T> void each(Object records, Step<T> step) throws Exception {
        open();
        for (Object item : (List<?>) records) {
            record = item;
            step.accept(cast(item));
        }
        record = null;
        out.append(']');
    }

    /** Replies with what a function with a context emits for each row of the input. */
    void eachRow(Step<List<?>> step) throws Exception {
        out.append("{\"outputs\":");
        this.<List<?>>eachRecord(
                row -> {
                    open();
                    step.accept(row);
                    close();
                });
        out.append('}');
    }

    private void separate() {
        char last = out.length() == 0 ? '[' : out.charAt(out.length() - 1);
        if (last != '[' && last != ':') {
            out.append(',');
        }
    }

    void open() {
        separate();
        out.append('[');
    }

    void close() {
        out.append(']');
    }

    /**
     * Writes a value. One that is refused leaves no trace, since the function may catch the
     * exception.
     */
    void value(Object value) {
        int start = out.length();
        try {
            separate();
            values.write(value);
        } catch (RuntimeException error) {
            out.setLength(start);
            throw error;
        }
    }

    /** Writes what is stored as one value, and may thus contain an object twice. */
    void state(Object state, ValueWriter.Mode mode) {
        separate();
        new ValueWriter(out, mode).write(state);
    }

    void key(Object key) {
        separate();
        new ValueWriter(out, ValueWriter.Mode.KEY)
                .write(Objects.requireNonNull(key, "a key must not be null"));
    }

    /** Writes a record that a function with a context emits, to a side output if there is a tag. */
    void emit(Object value, OutputTag<?> tag) {
        int start = out.length();
        try {
            open();
            values.write(value);
        } catch (RuntimeException error) {
            out.setLength(start);
            throw error;
        }
        if (tag != null) {
            value(null);
            value(tag.getId());
        }
        close();
    }

    <T> Collector<T> collector() {
        return value -> emit(value, null);
    }
}
