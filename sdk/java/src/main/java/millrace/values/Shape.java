package millrace.values;

import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Takes a record, a POJO or an enum apart and puts it together again. Internal to the SDK. */
public abstract class Shape {
    private static final Map<String, Shape> KNOWN = Collections.synchronizedMap(new HashMap<>());

    final Class<?> type;
    final String[] names;
    final Kind[] kinds;

    /** The scalar of each field that has a primitive type; otherwise null. */
    final Scalar[] primitives;

    /** Takes the name and then the type of each field. */
    protected Shape(Class<?> type, String[] fields) {
        this.type = type;
        names = new String[fields.length / 2];
        kinds = new Kind[names.length];
        primitives = new Scalar[names.length];
        for (int i = 0; i < names.length; i++) {
            names[i] = fields[2 * i];
            kinds[i] = Kind.parse(fields[2 * i + 1]);
            primitives[i] = Scalar.primitive(kinds[i].name());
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
            values[i] = primitives[i] == null ? value : primitives[i].ofField(value);
        }
        return create(values);
    }
}
