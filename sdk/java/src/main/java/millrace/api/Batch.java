package millrace.api;

import millrace.values.Text;
import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** One call of a function: its input and its reply ({@code sdk/core/src/functions.rs}). */
final class Batch {
    /** Code that may throw what a user's function throws. */
    interface Step<T> {
        void accept(T value) throws Exception;
    }

    final ValueReader in;
    final Text out;

    /** The records of a chain, which follow the reply. */
    final Text lines;

    /** The plan's functions, to which a chain refers. */
    final List<Plan.Registered> functions;

    /** Whether objects that cannot be serialized may pass between chained functions. */
    boolean chainsAnyObject;

    /** The record that a failure would be about, or null. */
    Object record;

    /** Null unless the call passes records through a chain. */
    Chain chain;

    /** The step of the chain that a failure would be about, or null. */
    Chain.Stage stage;

    /** The estimated memory of the decoded states that the call had. */
    long cachedBytes;

    private final Text input;
    private final ValueWriter values;
    private final ValueWriter records;

    Batch(Text input, Text out, Text lines, List<Plan.Registered> functions) {
        this.input = input;
        this.out = out;
        this.lines = lines;
        this.functions = functions;
        in = new ValueReader(input);
        values = new ValueWriter(out, ValueWriter.Mode.VALUE);
        records = new ValueWriter(lines, ValueWriter.Mode.VALUE);
    }

    /** Returns whether this is a test, in which a check may fail the call. */
    boolean isChecked() {
        return chain != null && chain.isChecked;
    }

    /** Returns the whole input. Reading from {@link #in} is faster. */
    String input() {
        return input.toString();
    }

    /** Reads the fields of the input that precede one, and stops at the value of that one. */
    Map<String, Object> fieldsBefore(String last) {
        Map<String, Object> fields = new HashMap<>();
        while (in.hasItem('}')) {
            String name = in.name();
            if (name.equals(last)) {
                return fields;
            }
            fields.put(name, in.value());
        }
        throw new IllegalStateException(
                "the call has no field "
                        + last
                        + ": use the SDK of the millrace that builds the project");
    }

    /** Begins a field of the reply. */
    Text field(String name) {
        return out.separate().quote(name).append(':');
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
        each(in.value(), step);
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

    /** Replies with what a function emits for each window of the input. */
    void eachWindow(Step<List<?>> step) throws Exception {
        try (Chain started = new Chain(this, fieldsBefore("windows"), true)) {
            while (in.hasItem(']')) {
                record = in.value();
                step.accept((List<?>) record);
                started.nextInput();
            }
            started.finish();
        }
        out.append('}');
    }

    void open() {
        out.separate();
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
            out.separate();
            values.write(value);
        } catch (RuntimeException error) {
            out.truncate(start);
            throw error;
        }
    }

    /** Like {@link #value}, for a record that leaves a chain. */
    void line(Object record) {
        int start = lines.length();
        try {
            lines.append('\n');
            records.write(record);
        } catch (RuntimeException error) {
            lines.truncate(start);
            throw error;
        }
    }

    /** Writes what is stored as one value, and may thus contain an object twice. */
    void state(Object state, ValueWriter.Mode mode) {
        out.separate();
        new ValueWriter(out, mode).write(state);
    }

    /** Emits a record of a function with a context, to a side output if there is a tag. */
    void emit(Object value, OutputTag<?> tag) {
        if (tag == null) {
            chain.head.collect(value);
        } else {
            chain.side(tag, value);
        }
    }

    <T> Collector<T> collector() {
        return cast(chain.head);
    }
}
