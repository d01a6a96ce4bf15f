package millrace.values;

import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** Takes a record, a POJO or an enum apart and puts it together again. Internal to the SDK. */
public abstract class Shape {
    private static final Map<String, Shape> KNOWN = Collections.synchronizedMap(new HashMap<>());

    final Class<?> type;
    final String[] names;
    final Kind[] kinds;

    /** The transient fields, each with the name of its class. Only an accumulator stores them. */
    final String[] transients;

    /** The scalar of each field that has a primitive type; otherwise null. */
    final Scalar[] primitives;

    /** The value of each field that a stored object lacks: null, zero or false. */
    final Object[] defaults;

    /** Whether each field has to be fitted to its declared class. */
    private final boolean[] isSpecial;

    /** Whether {@code equals} has been seen to compare each field. */
    private final boolean[] isCompared;

    /** Whether {@code equals} has been seen to compare the case of each field. */
    private final boolean[] isCaseCompared;

    /** Whether a constructor could change one of the fields in place. */
    boolean hasParts;

    final boolean isEnum;

    /** Whether the class is known to be a record whose constructor only assigns its arguments. */
    final boolean isPlainRecord;

    /** The beginning of the class's tag. */
    final Text opening;

    /** The JSON that precedes the value of each field. */
    final Text[] labels;

    /** The class of each field that holds a scalar, boxed if it is primitive; otherwise null. */
    final Class<?>[] scalars;

    final boolean checksConstructor;

    private final Map<String, Integer> indexes = new HashMap<>();
    private volatile Map<String, Object> constants;

    /** Takes the name and then the type of each field, and the names of the transient ones. */
    protected Shape(Class<?> type, String[] fields, String[] transients, boolean isPlainRecord) {
        this.type = type;
        this.transients = transients;
        this.isPlainRecord = isPlainRecord;
        isEnum = type.isEnum();
        checksConstructor = !isPlainRecord && type.getSuperclass() == Record.class;
        opening = Spelling.opening(type.getName());

        names = new String[fields.length / 2];
        kinds = new Kind[names.length];
        labels = new Text[names.length];
        scalars = new Class<?>[names.length];
        primitives = new Scalar[names.length];
        defaults = new Object[names.length];
        isSpecial = new boolean[names.length];
        isCompared = new boolean[names.length];
        isCaseCompared = new boolean[names.length];
        for (int i = 0; i < names.length; i++) {
            names[i] = fields[2 * i];
            kinds[i] = Kind.parse(fields[2 * i + 1]);
            primitives[i] = Scalar.primitive(kinds[i].name());
            defaults[i] = primitives[i] == null ? null : primitives[i].zero();
            isSpecial[i] = Declared.isSpecial(kinds[i]);
            labels[i] = new Text().quote(names[i]).append(':');
            indexes.put(names[i], i);

            Scalar scalar = Scalar.ofClass(kinds[i].name());
            scalars[i] = scalar == null ? null : scalar.type();
            hasParts |= scalar == null;
        }
    }

    /** Returns the values of an object's fields. */
    protected abstract Object[] read(Object value);

    /** Returns a new object with these values in its fields. */
    protected abstract Object create(Object[] values);

    protected abstract Object readTransient(Object value, int index);

    protected abstract void writeTransient(Object value, int index, Object content);

    /** Returns the names of a class's fields. */
    public static List<String> fieldsOf(Class<?> type) {
        Shape shape = named(type.getName());
        if (shape == null) {
            throw new IllegalArgumentException(type.getName() + " is neither a record nor a POJO");
        }
        return List.of(shape.names);
    }

    /** Returns the shape of a class, or null if it has none. */
    static Shape named(String name) {
        Shape shape = KNOWN.get(name);
        if (shape == null && (shape = ReflectedShape.find(name)) != null) {
            KNOWN.put(name, shape);
        }
        return shape;
    }

    /** Returns the index of a field, or -1. */
    int indexOf(String name) {
        return indexes.getOrDefault(name, -1);
    }

    /** Returns a constant of an enum. */
    Object constant(String name) {
        if (constants == null) {
            Map<String, Object> byName = new HashMap<>();
            for (Object constant : type.getEnumConstants()) {
                byName.put(((Enum<?>) constant).name(), constant);
            }
            constants = byName;
        }

        Object constant = constants.get(name);
        if (constant == null) {
            throw new IllegalArgumentException(type.getName() + " has no constant " + name);
        }
        return constant;
    }

    /** Restores an object. A field that an earlier version of the class lacked is null or zero. */
    Object restore(Map<?, ?> fields) {
        Object[] values = new Object[names.length];
        for (int i = 0; i < values.length; i++) {
            values[i] = fields.get(names[i]);
        }
        return restore(values, fields);
    }

    /**
     * Restores an object from its stored fields in order. {@code others} has the transient ones, or
     * is null.
     */
    Object restore(Object[] values, Map<?, ?> others) {
        for (int i = 0; i < values.length; i++) {
            Object value = values[i];
            if (value == null) {
                values[i] = defaults[i];
            } else if (value.getClass() != scalars[i]) {
                values[i] = restore(i, value);
            }
        }

        Object restored = create(values);
        for (int i = 0; others != null && i < transients.length; i++) {
            if (others.containsKey(transients[i])) {
                writeTransient(restored, i, others.get(transients[i]));
            }
        }
        return restored;
    }

    private Object restore(int field, Object value) {
        if (isSpecial[field]) {
            return Declared.fit(value, kinds[field]);
        }
        if (primitives[field] == null) {
            if (scalars[field] != null && !scalars[field].isInstance(value)) {
                throw changed(field, value);
            }
            return value;
        }
        try {
            return primitives[field].ofField(value);
        } catch (IllegalArgumentException | ArithmeticException error) {
            throw changed(field, value);
        }
    }

    private IllegalStateException changed(int field, Object value) {
        return new IllegalStateException(
                "the job's state has "
                        + ValueWriter.text(value, ValueWriter.Mode.PLAIN)
                        + " in "
                        + place(field)
                        + ", which is now of type "
                        + kinds[field]
                        + ": keep the field's type, or give it a new name");
    }

    /** A record is restored by its constructor, which thus has to keep what it is given. */
    void checkConstructor(Object[] fields) {
        if (!checksConstructor) {
            return;
        }
        long[] before = hasParts ? new long[fields.length] : null;
        for (int i = 0; hasParts && i < fields.length; i++) {
            before[i] = fingerprint(i, fields);
        }
        Object[] again = read(create(fields));
        for (int i = 0; i < fields.length; i++) {
            if ((hasParts && before[i] != fingerprint(i, fields))
                    || (!Objects.equals(fields[i], again[i])
                            && !text(fields[i]).equals(text(again[i])))) {
                throw new IllegalArgumentException(
                        "the constructor would change "
                                + place(i)
                                + " again each time that the record is read: move the change to a"
                                + " static method");
            }
        }
    }

    private long fingerprint(int field, Object[] fields) {
        return primitives[field] != null || fields[field] instanceof String
                ? 0
                : Fingerprint.of(fields[field]);
    }

    /** Keys are compared by their fields, so one that {@code equals} ignores would split a key. */
    void checkEquals(Object key, Object[] fields) {
        for (int i = 0; i < fields.length; i++) {
            if (!isCaseCompared[i] && fields[i] instanceof String text) {
                checkCase(i, text, key, fields);
            }
            if (isCompared[i] || Objects.equals(fields[i], defaults[i])) {
                continue;
            }
            if (equalsWith(i, defaults[i], key, fields)) {
                throw new IllegalArgumentException(
                        "equals() ignores "
                                + place(i)
                                + ", so equal keys would be kept apart: make the field transient,"
                                + " or use a key without it");
            }
            isCompared[i] = true;
        }
    }

    /** A text in one case passes, since the key selector may have normalised it. */
    private void checkCase(int field, String text, Object key, Object[] fields) {
        boolean hasLower = false;
        int upper = -1;
        char[] letters = Letters.of(text);
        for (int at = 0; at < letters.length; at++) {
            hasLower |= letters[at] >= 'a' && letters[at] <= 'z';
            upper = letters[at] >= 'A' && letters[at] <= 'Z' ? at : upper;
        }
        if (!hasLower || upper < 0) {
            return;
        }
        char[] changed = letters.clone();
        changed[upper] = (char) (letters[upper] - 'A' + 'a');
        if (equalsWith(field, new String(changed), key, fields)) {
            throw new IllegalArgumentException(
                    "equals() ignores the case of "
                            + place(field)
                            + ", so equal keys would be kept apart: use lower case in keyBy");
        }
        isCaseCompared[field] = true;
    }

    private boolean equalsWith(int field, Object content, Object key, Object[] fields) {
        Object[] others = fields.clone();
        others[field] = content;
        try {
            Object other = create(others);
            return Objects.equals(read(other)[field], content) && key.equals(other);
        } catch (RuntimeException needsTheField) {
            return false;
        }
    }

    private static String text(Object value) {
        return ValueWriter.text(value, ValueWriter.Mode.KEY);
    }

    private String place(int field) {
        return "the field " + names[field] + " of " + type.getName();
    }
}
