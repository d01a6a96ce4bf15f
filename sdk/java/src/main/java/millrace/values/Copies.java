package millrace.values;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Copies values. Internal to the SDK.
 *
 * <p>A copy is what writing the value and reading it again would give. Usual values are copied
 * without that text, and what cannot change is not copied at all.
 */
public final class Copies {
    private final ValueWriter.Mode mode;

    /** The mutable parts of a state that have been seen so far, or null. */
    private Identities parts;

    /** Set at the first unusual part. All results are meaningless from then on. */
    private boolean needsText;

    /** Whether an object that cannot be serialized is kept as it is, instead of being refused. */
    private final boolean keepsUnsupported;

    private boolean hasKept;

    private Copies(ValueWriter.Mode mode, boolean keepsUnsupported) {
        this.mode = mode;
        this.keepsUnsupported = keepsUnsupported;
    }

    /** Returns a copier for the records that pass between chained functions. */
    public static Copies forRecords(boolean keepsUnsupported) {
        return new Copies(ValueWriter.Mode.VALUE, keepsUnsupported);
    }

    /** Returns whether the last copy shares an unsupported object with its original. */
    public boolean hasKept() {
        return hasKept;
    }

    /** Returns what would come back if the value were stored, or refuses it. */
    public static <T> T of(T value) {
        return of(value, ValueWriter.Mode.VALUE);
    }

    /** The mode is that of a record, a state or an accumulator. */
    @SuppressWarnings("unchecked")
    public static <T> T of(T value, ValueWriter.Mode mode) {
        return (T) new Copies(mode, false).copy(value);
    }

    public Object copy(Object value) {
        needsText = false;
        hasKept = false;
        Object copy = copy(value, 0);
        if (!needsText) {
            return copy;
        }

        try (Text text = Text.borrow()) {
            new ValueWriter(text, mode).write(value);
            return new ValueReader(text).value();
        } catch (IllegalArgumentException refusal) {
            if (!keepsUnsupported) {
                throw refusal;
            }
            return unsupported(value);
        }
    }

    /** Returns whether a value is known to contain nothing that can change. */
    public static boolean isImmutable(Object value) {
        return value == null || ValueClass.of(value).isImmutable;
    }

    private Object unusual() {
        needsText = true;
        return null;
    }

    private Object unsupported(Object value) {
        if (!keepsUnsupported) {
            return unusual();
        }
        hasKept = true;
        return value;
    }

    private Object copy(Object value, int depth) {
        if (value instanceof String
                || value instanceof Long
                || value instanceof Integer
                || value == null) {
            return value;
        } else if (depth == 0 && value instanceof Tuple2<?, ?> pair) {
            return new Tuple2<>(copy(pair.f0, 1), copy(pair.f1, 1));
        } else if (needsText || depth >= ValueWriter.DEPTH_MAX - 1) {
            return unusual();
        }

        ValueClass type = ValueClass.of(value);
        if (type.isImmutable) {
            return value;
        }
        if (depth > 0 && type.canChange && mode != ValueWriter.Mode.VALUE) {
            parts = parts == null ? new Identities() : parts;
            parts.note(value, type);
            if (parts.hasShared()) {
                return unusual();
            }
        }

        if (type.shape != null) {
            return object(type.shape, value, depth + 1);
        } else if (type.isArrayList) {
            return list((ArrayList<?>) value, depth + 1);
        }
        return type.isContainer ? container(type, value, depth + 1) : other(value, depth + 1);
    }

    private Object other(Object value, int depth) {
        if (value instanceof Optional<?> optional) {
            Object content = optional.orElse(null);
            Object copy = copy(content, depth);
            return copy == content ? value : Optional.ofNullable(copy);
        } else if (value instanceof Tuple2<?, ?> pair) {
            return new Tuple2<>(copy(pair.f0, depth), copy(pair.f1, depth));
        } else if (value instanceof Tuple3<?, ?, ?> triple) {
            return new Tuple3<>(
                    copy(triple.f0, depth), copy(triple.f1, depth), copy(triple.f2, depth));
        } else if (value instanceof byte[] bytes) {
            return bytes.clone();
        } else if (value instanceof long[] numbers) {
            return numbers.clone();
        }
        return value.getClass().isArray() ? unusual() : unsupported(value);
    }

    private Object object(Shape shape, Object value, int depth) {
        if (shape.transients.length > 0 && mode == ValueWriter.Mode.ACCUMULATOR) {
            return unusual();
        }
        Object[] fields = shape.read(value);
        // Only the check of a constructor needs the original fields afterwards.
        Object[] copies = shape.checksConstructor ? fields.clone() : fields;
        boolean isSame = shape.isPlainRecord;
        for (int i = 0; i < fields.length; i++) {
            if (shape.scalars[i] == null) {
                Object field = fields[i];
                Object copy = copy(field, depth);
                copies[i] = copy;
                isSame &= copy == field;
            }
        }
        if (isSame || needsText) {
            return value;
        }

        shape.checkConstructor(fields);
        return shape.create(copies);
    }

    private Object list(ArrayList<?> items, int depth) {
        int count = items.size();
        ArrayList<Object> copies = new ArrayList<>(count);
        for (int i = 0; i < count; i++) {
            copies.add(copy(items.get(i), depth));
        }
        return copies;
    }

    private Object container(ValueClass type, Object value, int depth) {
        String name = type.containerName(value);
        if (name == null) {
            return unsupported(value);
        } else if (type.isView && mode == ValueWriter.Mode.ACCUMULATOR) {
            return unusual();
        } else if (value instanceof Map<?, ?> map) {
            return map(name, map, depth);
        }

        Collection<?> items = (Collection<?>) value;
        ArrayList<Object> copies = new ArrayList<>(items.size());
        for (Object item : items) {
            copies.add(copy(item, depth));
        }
        if (name.equals("ArrayList")) {
            return copies;
        }

        if (needsText
                || (name.equals("HashSet") && !Hashing.describe(items, (Set<?>) items).isEmpty())) {
            return unusual();
        }
        Collection<Object> collection = Containers.collection(name);
        collection.addAll(copies);
        return collection;
    }

    private Object map(String name, Map<?, ?> map, int depth) {
        if (name.equals("HashMap") && !Hashing.describe(map, map.keySet()).isEmpty()) {
            return unusual();
        }
        Map<Object, Object> copies = Containers.map(name);
        map.forEach(
                (key, item) -> {
                    Object copiedKey = copy(key, depth);
                    if (!needsText) {
                        copies.put(copiedKey, copy(item, depth));
                    }
                });
        return copies;
    }
}
