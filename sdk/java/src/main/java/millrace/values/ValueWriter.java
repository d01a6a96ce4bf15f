package millrace.values;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;

/**
 * Writes values as JSON. What JSON lacks becomes a tag ({@code sdk/inspect/src/tags.rs}), and what
 * could not come back is refused. Internal to the SDK.
 */
public final class ValueWriter {
    /** Maximum depth of a value. The core follows 200 levels, and an object takes two. */
    static final int DEPTH_MAX = 90;

    /** A double with at most six decimals is a whole number after multiplying it by this. */
    private static final int DECIMAL_SCALE = 1_000_000;

    /** Parts of the names of classes that a transient field may hold as a cache. */
    private static final String[] TOOLS = {
        "java.util.regex.",
        "java.text.",
        "java.time.format.",
        ".nio.cs.",
        ".nio.charset.",
        "Logger",
        "$$Lambda",
        "$lambda"
    };

    /** What a text is for. */
    public enum Mode {
        /** To be read again. */
        VALUE,
        /** To be read again as one text: an object that the value contains twice stays one. */
        STATE,
        /** Also with transient fields, since a function cannot know when this is stored. */
        ACCUMULATOR,
        /** Also to be compared: equal collections get one text, whatever their classes. */
        KEY,
        /** For people and for the core: no tags. */
        PLAIN
    }

    private final Text out;
    private final Mode mode;
    private final boolean hasTags;
    private final boolean isKey;
    private final boolean isState;

    /** The parts of the state that is being written; null if they are not followed. */
    private Identities parts;

    /** Whether the state is being written again, with tags for the parts that it has twice. */
    private boolean marksShared;

    /** The object that was last refused. */
    private Object refused;

    public ValueWriter(Text out, Mode mode) {
        this.out = out;
        this.mode = mode;
        hasTags = mode != Mode.PLAIN;
        isKey = mode == Mode.KEY;
        isState = mode == Mode.STATE || mode == Mode.ACCUMULATOR;
    }

    public static String text(Object value, Mode mode) {
        try (Text out = Text.borrow()) {
            new ValueWriter(out, mode).write(value);
            return out.toString();
        }
    }

    public void write(Object value) {
        int start = out.end - out.start;
        parts = null;
        marksShared = false;
        write(value, 0);
        if (parts != null && parts.hasShared()) {
            out.truncate(start);
            marksShared = true;
            write(value, 0);
        }
        if (parts != null && mode == Mode.ACCUMULATOR) {
            parts.refuseViewsOfParts();
        }
    }

    /** Writes a part of a state that may occur in it again. */
    private void part(Object value, int depth) {
        ValueClass type = ValueClass.of(value);
        if (!type.canChange) {
            composite(value, depth);
            return;
        }

        parts = parts == null ? new Identities() : parts;
        if (!marksShared) {
            parts.note(value, type);
        } else if (parts.isShared(value)) {
            open(parts.hasNumber(value) ? ValueReader.AGAIN : ValueReader.SHARED);
            int number = parts.number(value);
            composite(value, depth);
            out.append(',').append(number);
            close(null);
            return;
        }
        composite(value, depth);
    }

    private void write(Object value, int depth) {
        if (value instanceof String text) {
            out.quote(text);
        } else if (value instanceof Long whole) {
            out.append(whole.longValue());
        } else if (value == null) {
            out.append(Spelling.NULL);
        } else if (value instanceof Boolean truth) {
            out.append(truth ? Spelling.TRUE : Spelling.FALSE);
        } else if (value instanceof Integer whole) {
            open(Spelling.INTEGER);
            out.append(whole.intValue());
            close(null);
        } else if (depth == DEPTH_MAX) {
            throw new IllegalArgumentException(
                    "a value contains itself, or is nested more than "
                            + DEPTH_MAX
                            + " levels deep");
        } else if (depth > 0 && isState) {
            part(value, depth);
        } else {
            composite(value, depth);
        }
    }

    private void composite(Object value, int depth) {
        if (value instanceof Tuple2<?, ?> pair && hasTags) {
            out.append(Spelling.PAIR);
            write(pair.f0, depth + 1);
            out.append(',');
            write(pair.f1, depth + 1);
            out.append(Spelling.PAIR_END);
            return;
        }
        if (value instanceof Double number && !isKey && shortDecimal(number)) {
            return;
        }

        ValueClass type = ValueClass.of(value);
        if (type.shape != null) {
            object(type.shape, value, depth);
        } else if (type.isArrayList) {
            list((ArrayList<?>) value, depth);
        } else if (type.scalar != null) {
            scalar(type.scalar, value);
        } else if (value instanceof Tuple2<?, ?> pair) {
            list(Arrays.asList(pair.f0, pair.f1), depth);
        } else if (value instanceof Tuple3<?, ?, ?> triple) {
            items("Tuple3", Arrays.asList(triple.f0, triple.f1, triple.f2), null, depth);
        } else if (value instanceof Collection<?> items) {
            collection(containerName(type, value), items, depth);
        } else if (value instanceof Map<?, ?> map) {
            map(containerName(type, value), map, depth);
        } else if (value instanceof Optional<?> optional) {
            open("Optional");
            write(optional.orElse(null), depth + 1);
            close(null);
        } else if (value instanceof ValueReader.Literal json) {
            out.append(json.text());
        } else if (value instanceof byte[] bytes) {
            tagged("bytes", Base64.getEncoder().encodeToString(bytes), null);
        } else if (value.getClass().isArray()) {
            Kind element = Kind.of(value.getClass().getComponentType());
            if (Containers.elementClass(element) == null) {
                throw refused(value, "use a List");
            }
            items("array", Containers.elements(value), element.toString(), depth);
        } else {
            throw refused(
                    value,
                    "use a record, an enum or a class with a constructor without parameters, in the"
                            + " project's own source");
        }
    }

    /**
     * Writes a number such as 19.99 as Double.toString does, but faster. Returns false for others.
     */
    private boolean shortDecimal(double number) {
        double size = Math.abs(number);
        long scaled = (long) (size * DECIMAL_SCALE + 0.5);
        boolean needsExponent = size < 1e-3 || size >= 1e7;
        if (needsExponent || (double) scaled / DECIMAL_SCALE != size) {
            return false;
        }

        if (number < 0) {
            out.append('-');
        }
        out.append(scaled / DECIMAL_SCALE).append('.');
        long rest = scaled % DECIMAL_SCALE;
        do {
            out.append((char) ('0' + rest * 10 / DECIMAL_SCALE));
            rest = rest * 10 % DECIMAL_SCALE;
        } while (rest != 0);
        return true;
    }

    private void object(Shape shape, Object value, int depth) {
        open(shape.opening);
        if (shape.isEnum) {
            out.quote(((Enum<?>) value).name());
        } else {
            fields(shape, value, depth);
        }
        close(null);
    }

    private void fields(Shape shape, Object value, int depth) {
        Object[] fields = shape.read(value);
        out.append('{');

        for (int i = 0; i < fields.length; i++) {
            // A key stays the same when its class gets a new field.
            if (isKey && Objects.equals(fields[i], shape.defaults[i])) {
                continue;
            }
            out.separate().append(shape.labels[i]);
            if (fields[i] instanceof Integer whole && shape.primitives[i] != null) {
                out.append(whole.intValue());
            } else {
                write(fields[i], depth + 1);
            }
        }
        if (mode == Mode.ACCUMULATOR) {
            transients(shape, value, depth);
        }
        out.append('}');
        if (hasTags) {
            shape.checkConstructor(fields);
        }
        if (isKey) {
            shape.checkEquals(value, fields);
        }
    }

    private void transients(Shape shape, Object value, int depth) {
        for (int i = 0; i < shape.transients.length; i++) {
            int start = out.length();
            int numbered = marksShared ? parts.numbered() : 0;
            out.separate().quote(shape.transients[i]).append(':');
            try {
                refused = null;
                write(shape.readTransient(value, i), depth + 1);
            } catch (IllegalArgumentException error) {
                if (refused == null || !isTool(refused)) {
                    throw new IllegalArgumentException(
                            "an accumulator is stored with its transient field "
                                    + shape.transients[i]
                                    + ", so remove it or make it static, because "
                                    + error.getMessage());
                }
                out.truncate(start);
                if (marksShared) {
                    parts.forgetFrom(numbered);
                }
            }
        }
    }

    /** Returns whether an object holds no data, so that a new one does the same. */
    private static boolean isTool(Object value) {
        String name = value.getClass().getName();
        for (String tool : TOOLS) {
            if (name.contains(tool)) {
                return true;
            }
        }
        return value instanceof Comparator;
    }

    private void scalar(Scalar scalar, Object value) {
        String text = value.toString();
        // NaN and the infinities end with a letter, and are no numbers in JSON.
        if (!(value instanceof Number) || text.charAt(text.length() - 1) > '9') {
            tagged(scalar.name(), text, null);
            return;
        }
        if (!hasTags || (!isKey && value instanceof Double)) {
            out.append(text);
        } else {
            tagged("number", text, scalar.name());
        }
    }

    private void collection(String name, Collection<?> items, int depth) {
        if (items instanceof Set) {
            items("set", items, isKey ? null : withTable(name, items, (Set<?>) items), depth);
        } else if (name.equals("ArrayList") || (isKey && items instanceof List)) {
            list(items, depth);
        } else {
            items("list", items, name, depth);
        }
    }

    private void map(String name, Map<?, ?> map, int depth) {
        String detail = isKey ? null : withTable(name, map, map.keySet());
        boolean mayBeObject = isKey || !hasTags || detail.equals("LinkedHashMap");
        if (mayBeObject && hasFieldNames(map)) {
            out.append('{');
            map.forEach((key, value) -> field(key, value, depth + 1));
            out.append('}');
        } else {
            open(Spelling.MAP);
            out.append('[');
            map.forEach((key, value) -> entry(key, value, depth + 1));
            out.append(']');
            close(detail);
        }
    }

    private boolean hasFieldNames(Map<?, ?> map) {
        for (Object key : map.keySet()) {
            if (key instanceof String name
                    ? name.equals(Spelling.MARKER)
                    : fieldName(key) == null) {
                return false;
            }
        }
        return true;
    }

    private void field(Object key, Object value, int depth) {
        out.separate();
        if (key instanceof String name) {
            out.quote(name);
        } else {
            out.append(fieldName(key));
        }
        out.append(':');
        write(value, depth);
    }

    private void entry(Object key, Object value, int depth) {
        out.separate().append('[');
        write(key, depth);
        out.append(',');
        write(value, depth);
        out.append(']');
    }

    /** Returns a key that is no string as the name that a sink gives it; null if it has none. */
    private String fieldName(Object key) {
        if (hasTags
                || !(key instanceof Enum
                        || (key != null && Scalar.ofClass(key.getClass().getName()) != null))) {
            return null;
        }
        String json = text(key, mode);
        return json.startsWith("\"") ? json : '"' + json + '"';
    }

    /** Adds to the name of a class what decides its order. */
    private String withTable(String name, Object value, Set<?> keys) {
        if (mode == Mode.ACCUMULATOR && Containers.wrapsHashMap(value, keys)) {
            name = value instanceof Map ? "HashMap" : "HashSet";
        }
        boolean hasTable = hasTags && (name.equals("HashMap") || name.equals("HashSet"));
        String table = hasTable ? Hashing.describe(value, keys) : "";
        return table.isEmpty() ? name : name + table;
    }

    private String containerName(ValueClass type, Object value) {
        String name = type.containerName(value);
        if (name == null) {
            throw refused(
                    value,
                    "copy it into an ArrayList, a HashSet, a HashMap or the like, without a"
                            + " comparator");
        }
        return name;
    }

    private IllegalArgumentException refused(Object value, String advice) {
        refused = value;
        return new IllegalArgumentException(
                "a "
                        + Kind.of(value.getClass())
                        + " cannot be a record, a key or a state: "
                        + advice);
    }

    private void items(String kind, Collection<?> items, String detail, int depth) {
        open(kind);
        list(items, depth);
        close(detail);
    }

    private void list(Collection<?> items, int depth) {
        out.append('[');
        for (Object item : items) {
            out.separate();
            write(item, depth + 1);
        }
        out.append(']');
    }

    private void tagged(String kind, String text, String detail) {
        open(kind);
        out.quote(text);
        close(detail);
    }

    private void open(String kind) {
        if (hasTags) {
            out.append(Spelling.TAG).quote(kind).append(',');
        }
    }

    private void open(Text opening) {
        if (hasTags) {
            out.append(opening);
        }
    }

    private void close(String detail) {
        if (!hasTags) {
            return;
        }
        if (detail != null) {
            out.append(',').quote(detail);
        }
        out.append(Spelling.END);
    }
}
