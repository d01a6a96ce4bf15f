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

    /** The scalar of each field that has a primitive type; otherwise null. */
    final Scalar[] primitives;

    /** The value of each field that a stored object lacks: null, zero or false. */
    final Object[] defaults;

    /** Whether each field has to be fitted to its declared class. */
    private final boolean[] isSpecial;

    /** Whether {@code equals} has been seen to compare each field. */
    private final boolean[] isCompared;

    /** Takes the name and then the type of each field. */
    protected Shape(Class<?> type, String[] fields) {
        this.type = type;
        names = new String[fields.length / 2];
        kinds = new Kind[names.length];
        primitives = new Scalar[names.length];
        defaults = new Object[names.length];
        isSpecial = new boolean[names.length];
        isCompared = new boolean[names.length];
        for (int i = 0; i < names.length; i++) {
            names[i] = fields[2 * i];
            kinds[i] = Kind.parse(fields[2 * i + 1]);
            primitives[i] = Scalar.primitive(kinds[i].name());
            defaults[i] = primitives[i] == null ? null : primitives[i].zero();
            isSpecial[i] = Declared.isSpecial(kinds[i]);
        }
    }

    /** Returns the values of an object's fields. */
    protected abstract Object[] read(Object value);

    /** Returns a new object with these values in its fields. */
    protected abstract Object create(Object[] values);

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

    /** Returns a constant of an enum. */
    Object constant(String name) {
        for (Object constant : type.getEnumConstants()) {
            if (((Enum<?>) constant).name().equals(name)) {
                return constant;
            }
        }
        throw new IllegalArgumentException(type.getName() + " has no constant " + name);
    }

    /** Restores an object. A field that an earlier version of the class lacked is null or zero. */
    Object restore(Map<?, ?> fields) {
        Object[] values = new Object[names.length];
        for (int i = 0; i < values.length; i++) {
            Object value = fields.get(names[i]);
            values[i] = value == null ? defaults[i] : restore(i, value);
        }
        return create(values);
    }

    private Object restore(int field, Object value) {
        if (isSpecial[field]) {
            return Declared.fit(value, kinds[field]);
        }
        if (primitives[field] == null) {
            Scalar declared = Scalar.ofClass(kinds[field].name());
            if (declared != null && !declared.type().isInstance(value)) {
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
        if (type.getSuperclass() != Record.class) {
            return;
        }
        Object[] again = read(create(fields));
        for (int i = 0; i < fields.length; i++) {
            if (!Objects.equals(fields[i], again[i]) && !text(fields[i]).equals(text(again[i]))) {
                throw new IllegalArgumentException(
                        "the constructor would change "
                                + place(i)
                                + " again each time that the record is read: move the change to a"
                                + " static method");
            }
        }
    }

    /** Keys are compared by their fields, so one that {@code equals} ignores would split a key. */
    void checkEquals(Object key, Object[] fields) {
        for (int i = 0; i < fields.length; i++) {
            if (isCompared[i] || Objects.equals(fields[i], defaults[i])) {
                continue;
            }
            if (equalsWithout(i, key, fields)) {
                throw new IllegalArgumentException(
                        "equals() ignores "
                                + place(i)
                                + ", so equal keys would be kept apart: make the field transient,"
                                + " or use a key without it");
            }
            isCompared[i] = true;
        }
    }

    private boolean equalsWithout(int field, Object key, Object[] fields) {
        Object[] others = fields.clone();
        others[field] = defaults[field];
        try {
            Object other = create(others);
            return Objects.equals(read(other)[field], defaults[field]) && key.equals(other);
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
