package millrace.values;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiFunction;

/** The fields of a record or a POJO, for the API to read by their names. Internal to the SDK. */
public final class Layout {
    private final Shape shape;

    private Layout(Shape shape) {
        this.shape = shape;
    }

    /** Returns the layout of a class, or null if it is neither a record nor a POJO. */
    public static Layout named(String className) {
        // The kinds of the SDK's own tags are no classes, and the JVM is slow to find that out.
        boolean isOwn = Scalar.tagged(className) != null || Scalar.ofClass(className) != null;
        Shape shape = isOwn ? null : Shape.named(className);
        return shape == null || shape.type.isEnum() ? null : new Layout(shape);
    }

    /** Returns the class of a primitive type's values, or any other class itself. */
    public static Class<?> boxed(Class<?> type) {
        Scalar primitive = Scalar.primitive(type.getName());
        return primitive == null ? type : primitive.type();
    }

    /** A collection in a key comes back as another class, so only its kind has to match. */
    public static boolean admits(Class<?> type, Object value) {
        String name = Containers.shortName(type.getName());
        Collection<Object> collection = Containers.collection(name);
        if (collection != null && type != Collection.class) {
            return value instanceof Collection && value instanceof Set == collection instanceof Set;
        }
        return Containers.map(name) == null ? type.isInstance(value) : value instanceof Map;
    }

    public String className() {
        return shape.type.getName();
    }

    public List<String> names() {
        return Arrays.asList(shape.names);
    }

    /** Describes a field for a message. */
    public String place(int field) {
        return "the field " + shape.names[field] + " of " + className();
    }

    public boolean isPrimitive(int field) {
        return shape.primitives[field] != null;
    }

    /** Builds a field's type from classes and their arguments. An unknown class is Object. */
    public <T> T type(int field, BiFunction<Class<?>, List<T>, T> build) {
        return type(shape.kinds[field], build);
    }

    private static <T> T type(Kind kind, BiFunction<Class<?>, List<T>, T> build) {
        List<T> arguments = new ArrayList<>();
        kind.arguments().forEach(argument -> arguments.add(type(argument, build)));
        return build.apply(classOf(kind), arguments);
    }

    private static Class<?> classOf(Kind kind) {
        String name = Containers.shortName(kind.name());
        Collection<Object> collection = Containers.collection(name);
        if (collection != null) {
            return name.equals("Collection")
                    ? Collection.class
                    : collection instanceof Set ? Set.class : List.class;
        } else if (Containers.map(name) != null) {
            return Map.class;
        }
        for (Class<?> type : List.of(Optional.class, Tuple2.class, Tuple3.class)) {
            if (kind.name().equals(type.getName())) {
                return type;
            }
        }
        Class<?> type = Containers.elementClass(kind);
        return type == null ? Object.class : boxed(type);
    }

    public Object[] read(Object value) {
        return shape.read(value);
    }

    public Object create(Object[] fields) {
        return shape.create(fields);
    }
}
