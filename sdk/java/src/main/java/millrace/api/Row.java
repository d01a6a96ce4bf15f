package millrace.api;

import java.util.Arrays;
import java.util.List;

/** The arguments of a call from SQL, or a value of the type {@code ROW}. */
public final class Row {
    final Object[] fields;

    /** Null unless SQL has made the row. */
    private final List<String> names;

    Row(Object[] fields, List<String> names) {
        this.fields = fields;
        this.names = names;
    }

    public static Row of(Object... fields) {
        return new Row(fields.clone(), null);
    }

    public int getArity() {
        return fields.length;
    }

    public Object getField(int position) {
        return fields[checked(position)];
    }

    public Object getField(String name) {
        return fields[position(name)];
    }

    public <T> T getFieldAs(int position) {
        return Batch.cast(getField(position));
    }

    public <T> T getFieldAs(String name) {
        return Batch.cast(getField(name));
    }

    public void setField(int position, Object value) {
        fields[checked(position)] = value;
    }

    public void setField(String name, Object value) {
        fields[position(name)] = value;
    }

    private int checked(int position) {
        if (position < 0 || position >= fields.length) {
            throw new IndexOutOfBoundsException(
                    "there is no position "
                            + position
                            + " among "
                            + fields.length
                            + " fields or arguments: compare the code with CREATE FUNCTION");
        }
        return position;
    }

    private int position(String name) {
        if (names == null || !names.contains(name)) {
            throw new IllegalArgumentException(
                    "the row has no field "
                            + name
                            + ": use "
                            + (names == null ? "a position" : "one of " + names));
        }
        return names.indexOf(name);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Row row && Arrays.deepEquals(fields, row.fields);
    }

    @Override
    public int hashCode() {
        return Arrays.deepHashCode(fields);
    }

    @Override
    public String toString() {
        return "+I" + Arrays.deepToString(fields);
    }
}
