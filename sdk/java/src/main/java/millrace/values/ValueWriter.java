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
    /** The name of a tag's only field. */
    static final String MARKER = "\ufdd0";

    private static final String TAG = "{\"" + MARKER + "\":[\"";

    /** How a Tuple2 begins. */
    static final String PAIR = TAG + "Tuple2\",[";

    /** Maximum depth of a value. The core follows 200 levels, and an object takes two. */
    private static final int DEPTH_MAX = 90;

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

    private final StringBuilder out;
    private final Mode mode;

    /** The parts of the state that is being written; null if they are not followed. */
    private Identities parts;

    /** Whether the state is being written again, with tags for the parts that it has twice. */
    private boolean marksShared;

    /** The object that was last refused. */
    private Object refused;

    public ValueWriter(StringBuilder out, Mode mode) {
        this.out = out;
        this.mode = mode;
    }

    public static String text(Object value, Mode mode) {
        StringBuilder out = new StringBuilder();
        new ValueWriter(out, mode).write(value);
        return out.toString();
    }

    public void write(Object value) {
        if (mode == Mode.STATE || mode == Mode.ACCUMULATOR) {
            state(value);
        } else {
            write(value, 0);
        }
    }

    private void state(Object value) {
        int start = out.length();
        parts = null;
        marksShared = false;
        write(value, 0);
        if (parts != null && parts.hasShared()) {
            out.setLength(start);
            marksShared = true;
            write(value, 0);
        }
        if (parts != null && mode == Mode.ACCUMULATOR) {
            parts.refuseViewsOfParts();
        }
    }

    /** Writes a part of a state that may occur in it again. */
    private void part(Object value, int depth) {
        parts = parts == null ? new Identities() : parts;
        if (!marksShared) {
            parts.note(value);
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
            quote(text);
        } else if (value instanceof Long whole) {
            out.append(whole.longValue());
        } else if (value == null || value instanceof Boolean) {
            out.append(value);
        } else if (value instanceof Integer whole) {
            open("Integer");
            out.append(whole.intValue());
            close(null);
        } else if (depth == DEPTH_MAX) {
            throw new IllegalArgumentException(
                    "a value contains itself, or is nested more than "
                            + DEPTH_MAX
                            + " levels deep");
        } else if (depth > 0 && (mode == Mode.STATE || mode == Mode.ACCUMULATOR)) {
            part(value, depth);
        } else {
            composite(value, depth);
        }
    }

    private void composite(Object value, int depth) {
        if (value instanceof Tuple2<?, ?> pair) {
            out.append(mode == Mode.PLAIN ? "[" : PAIR);
            write(pair.f0, depth + 1);
            out.append(',');
            write(pair.f1, depth + 1);
            out.append(mode == Mode.PLAIN ? "]" : "]]}");
        } else if (value instanceof Tuple3<?, ?, ?> triple) {
            items("Tuple3", Arrays.asList(triple.f0, triple.f1, triple.f2), null, depth);
        } else if (value instanceof Collection<?> items) {
            collection(items, depth);
        } else if (value instanceof Map<?, ?> map) {
            map(map, depth);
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
            other(value, depth);
        }
    }

    private void other(Object value, int depth) {
        String name =
                (value instanceof Enum<?> constant
                                ? constant.getDeclaringClass()
                                : value.getClass())
                        .getName();
        Scalar scalar = Scalar.ofClass(name);
        if (scalar != null) {
            scalar(scalar, value);
            return;
        }
        Shape shape = Shape.named(name);
        if (shape == null) {
            throw refused(
                    value,
                    "use a record, an enum or a class with a constructor without parameters, in the"
                            + " project's own source");
        }
        open(name);
        if (value instanceof Enum<?> constant) {
            quote(constant.name());
        } else {
            fields(shape, value, depth);
        }
        close(null);
    }

    private void fields(Shape shape, Object value, int depth) {
        Object[] fields = shape.read(value);
        out.append('{');
        String separator = "\"";
        for (int i = 0; i < fields.length; i++) {
            // A key stays the same when its class gets a new field.
            if (mode == Mode.KEY && Objects.equals(fields[i], shape.defaults[i])) {
                continue;
            }
            out.append(separator).append(shape.names[i]).append("\":");
            separator = ",\"";
            if (shape.primitives[i] != null && fields[i] instanceof Integer whole) {
                out.append(whole.intValue());
            } else {
                write(fields[i], depth + 1);
            }
        }
        if (mode == Mode.ACCUMULATOR) {
            transients(shape, value, depth);
        }
        out.append('}');
        if (mode != Mode.PLAIN) {
            shape.checkConstructor(fields);
        }
        if (mode == Mode.KEY) {
            shape.checkEquals(value, fields);
        }
    }

    private void transients(Shape shape, Object value, int depth) {
        for (int i = 0; i < shape.transients.length; i++) {
            int start = out.length();
            int numbered = marksShared ? parts.numbered() : 0;
            out.append(out.charAt(start - 1) == '{' ? "\"" : ",\"");
            out.append(shape.transients[i]).append("\":");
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
                out.setLength(start);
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
        if (mode == Mode.PLAIN || (mode != Mode.KEY && value instanceof Double)) {
            out.append(text);
        } else {
            tagged("number", text, scalar.name());
        }
    }

    private void collection(Collection<?> items, int depth) {
        String name = items.getClass() == ArrayList.class ? "ArrayList" : containerName(items);
        if (items instanceof Set) {
            items(
                    "set",
                    items,
                    mode == Mode.KEY ? null : withTable(name, items, (Set<?>) items),
                    depth);
        } else if (name.equals("ArrayList") || (mode == Mode.KEY && items instanceof List)) {
            list(items, depth);
        } else {
            items("list", items, name, depth);
        }
    }

    private void map(Map<?, ?> map, int depth) {
        String name = containerName(map);
        name = mode == Mode.KEY ? name : withTable(name, map, map.keySet());
        boolean isObject = mode == Mode.KEY || mode == Mode.PLAIN || name.equals("LinkedHashMap");
        for (Object key : map.keySet()) {
            isObject &= key instanceof String ? !key.equals(MARKER) : fieldName(key) != null;
        }
        if (!isObject) {
            open("map");
        }
        out.append(isObject ? '{' : '[');
        String separator = "";
        for (Map.Entry<?, ?> entry : map.entrySet()) {
            out.append(separator).append(isObject ? "" : "[");
            if (isObject && !(entry.getKey() instanceof String)) {
                out.append(fieldName(entry.getKey()));
            } else {
                write(entry.getKey(), depth + 1);
            }
            out.append(isObject ? ':' : ',');
            write(entry.getValue(), depth + 1);
            separator = isObject ? "," : "],";
        }
        out.append(isObject ? "}" : map.isEmpty() ? "]" : "]]");
        if (!isObject) {
            close(mode == Mode.KEY ? null : name);
        }
    }

    /** Returns a key that is no string as the name that a sink gives it; null if it has none. */
    private String fieldName(Object key) {
        if (mode != Mode.PLAIN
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
        return mode != Mode.PLAIN && name.startsWith("Hash")
                ? name + Hashing.describe(value, keys)
                : name;
    }

    private String containerName(Object value) {
        String name = Containers.nameOf(value);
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
        int start = out.length();
        for (Object item : items) {
            if (out.length() > start) {
                out.append(',');
            }
            write(item, depth + 1);
        }
        out.append(']');
    }

    private void tagged(String kind, String text, String detail) {
        open(kind);
        quote(text);
        close(detail);
    }

    private void open(String kind) {
        if (mode != Mode.PLAIN) {
            out.append(TAG).append(kind).append("\",");
        }
    }

    private void close(String detail) {
        if (mode == Mode.PLAIN) {
            return;
        }
        if (detail != null) {
            out.append(',');
            quote(detail);
        }
        out.append("]}");
    }

    private void quote(String text) {
        out.append('"');
        char[] letters = Letters.of(text);
        int written = 0;
        for (int i = 0; i < letters.length; i++) {
            char c = letters[i];
            boolean isHalf = c >= Character.MIN_SURROGATE && c <= Character.MAX_SURROGATE;
            if (isHalf && i + 1 < letters.length && Character.isSurrogatePair(c, letters[i + 1])) {
                i++;
            } else if (c == '"' || c == '\\') {
                out.append(text.substring(written, i)).append('\\');
                written = i;
            } else if (c < ' ' || isHalf) {
                out.append(text.substring(written, i));
                out.append("\\u").append(Integer.toHexString(0x10000 | c), 1, 5);
                written = i + 1;
            }
        }
        out.append(written == 0 ? text : text.substring(written));
        out.append('"');
    }
}
