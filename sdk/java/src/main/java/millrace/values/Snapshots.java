package millrace.values;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Inspects values for checks, which must never fail themselves. Internal to the SDK. */
public final class Snapshots {
    private static final int PARTS_MAX = 100;

    private Snapshots() {}

    /** Returns a text that changes when the value does, or null if it cannot be serialized. */
    public static String of(Object value) {
        try {
            return ValueWriter.text(value, ValueWriter.Mode.PLAIN);
        } catch (RuntimeException unsupported) {
            return null;
        }
    }

    /** Returns the mutable objects of a value, including itself, up to a limit. */
    public static List<Object> mutableParts(Object value) {
        List<Object> parts = new ArrayList<>();
        addParts(value, parts);
        return parts;
    }

    private static void addParts(Object value, List<Object> parts) {
        if (parts.size() == PARTS_MAX || Copies.isImmutable(value)) {
            return;
        }
        parts.add(value);
        for (Object child : children(value)) {
            addParts(child, parts);
        }
    }

    private static Object[] children(Object value) {
        if (value instanceof Object[] items) {
            return items;
        } else if (value instanceof Collection<?> items) {
            return items.toArray();
        } else if (value instanceof Map<?, ?> map) {
            return map.values().toArray();
        } else if (value instanceof Tuple2<?, ?> pair) {
            return new Object[] {pair.f0, pair.f1};
        } else if (value instanceof Tuple3<?, ?, ?> triple) {
            return new Object[] {triple.f0, triple.f1, triple.f2};
        } else if (value instanceof Optional<?> optional) {
            return new Object[] {optional.orElse(null)};
        }
        Shape shape = ValueClass.of(value).shape;
        return shape == null ? new Object[0] : shape.read(value);
    }
}
