package millrace.api;

import millrace.values.Layout;
import millrace.values.Tuple2;
import millrace.values.Tuple3;

import java.util.ArrayList;
import java.util.List;

/** A field of each record, by its position in a tuple or by a path of names. */
final class Field {
    private static final List<String> OF_TUPLES = List.of("f0", "f1", "f2");

    /** The call that has named the field, for messages. */
    final String call;

    /** Null for a position. */
    private final String[] path;

    private final int position;

    Field(String method, int position) {
        call = method + "(" + position + ")";
        path = null;
        this.position = position;
    }

    Field(String method, String name) {
        call = method + "(\"" + name + "\")";
        List<String> names = new ArrayList<>();
        int start = 0;
        for (int dot; (dot = name.indexOf('.', start)) >= 0; start = dot + 1) {
            names.add(name.substring(start, dot));
        }
        names.add(name.substring(start));
        path = names.toArray(new String[0]);
        position = -1;
    }

    Object get(Object record) {
        if (path == null) {
            return isItself(record) ? record : item(record, position);
        }
        Object value = record;
        for (String name : path) {
            Layout layout = layoutOf(value);
            value =
                    layout == null
                            ? item(value, OF_TUPLES.indexOf(name))
                            : layout.read(value)[index(layout, name)];
        }
        return value;
    }

    /** Returns a copy of a record with another value in the field. */
    <T> T with(T record, Object value) {
        return Batch.cast(
                path != null
                        ? with(record, 0, value)
                        : isItself(record) ? value : withItem(record, position, value));
    }

    private Object with(Object owner, int depth, Object value) {
        if (depth == path.length) {
            return value;
        }
        Layout layout = layoutOf(owner);
        if (layout == null) {
            int index = OF_TUPLES.indexOf(path[depth]);
            return withItem(owner, index, with(item(owner, index), depth + 1, value));
        }
        Object[] fields = layout.read(owner);
        int index = index(layout, path[depth]);
        fields[index] = with(fields[index], depth + 1, value);
        return layout.create(fields);
    }

    /** As in Flink, a number or a string is its own field 0. */
    private boolean isItself(Object record) {
        return position == 0 && (record instanceof Number || record instanceof String);
    }

    private static Layout layoutOf(Object value) {
        return value == null || value instanceof Tuple2 || value instanceof Tuple3
                ? null
                : Layout.named(value.getClass().getName());
    }

    private int index(Layout layout, String name) {
        int index = layout.names().indexOf(name);
        if (index < 0) {
            throw new IllegalArgumentException(
                    call
                            + " finds no such field in "
                            + layout.className()
                            + ": name one of "
                            + layout.names());
        }
        return index;
    }

    private Object item(Object tuple, int index) {
        if (tuple instanceof Tuple2<?, ?> pair && index >= 0 && index < 2) {
            return index == 0 ? pair.f0 : pair.f1;
        }
        if (tuple instanceof Tuple3<?, ?, ?> triple && index >= 0 && index < 3) {
            return index == 0 ? triple.f0 : index == 1 ? triple.f1 : triple.f2;
        }
        throw new IllegalArgumentException(
                call
                        + " needs "
                        + (path == null ? "tuples" : "records, POJOs or tuples")
                        + " with such a field: use reduce()");
    }

    private static Object withItem(Object tuple, int index, Object value) {
        if (tuple instanceof Tuple2<?, ?> pair) {
            return index == 0 ? Tuple2.of(value, pair.f1) : Tuple2.of(pair.f0, value);
        }
        Tuple3<?, ?, ?> old = (Tuple3<?, ?, ?>) tuple;
        return Tuple3.of(
                index == 0 ? value : old.f0,
                index == 1 ? value : old.f1,
                index == 2 ? value : old.f2);
    }
}
