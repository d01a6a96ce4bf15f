package millrace.values;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;

/** What writing and copying need to know about a class. It is worked out once for each class. */
final class ValueClass {
    /** Entries are immutable. At worst, a race between tests loses one, which is added again. */
    private static final ValueClass[] BUCKETS = new ValueClass[256];

    /** Records that are nested deeper are copied, because their type may contain itself. */
    private static final int IMMUTABLE_DEPTH_MAX = 5;

    /** Null unless the values are written as their text. */
    final Scalar scalar;

    /** Null unless the class is a record, a POJO or an enum. */
    final Shape shape;

    final boolean isContainer;

    final boolean isArrayList;

    /** Whether the class is a collection or a map that comes back as another class. */
    final boolean isView;

    /** Whether an object itself can change, apart from the objects that it contains. */
    final boolean canChange;

    /** Whether an object can serve as its own copy. */
    final boolean isImmutable;

    /** The result of {@link Containers#nameOf} if it is the same for all objects, or null. */
    private final String container;

    private final Class<?> type;
    private final ValueClass next;

    private ValueClass(Object value, ValueClass next) {
        this.next = next;
        type = value.getClass();
        String name =
                (value instanceof Enum<?> constant ? constant.getDeclaringClass() : type).getName();
        boolean isOfJava = name.startsWith("java.");
        boolean isTuple = value instanceof Tuple2 || value instanceof Tuple3;

        isContainer = value instanceof Collection || value instanceof Map;
        isArrayList = type == ArrayList.class;
        isView = isContainer && Containers.isView(value);
        canChange = isContainer || !(isOfJava || value instanceof Record || value instanceof Enum);
        scalar = Scalar.ofClass(name);

        boolean hasOwnForm =
                isOfJava
                        || isContainer
                        || isTuple
                        || type.isArray()
                        || value instanceof ValueReader.Literal;
        shape = hasOwnForm ? null : Shape.named(name);
        isImmutable = shape == null ? scalar != null : isImmutable(shape, 0);

        boolean hasFixedName =
                value instanceof List
                        || type == HashMap.class
                        || type == HashSet.class
                        || type == LinkedHashSet.class;
        container = hasFixedName ? Containers.nameOf(value) : null;
    }

    private static boolean isImmutable(Shape shape, int depth) {
        if (shape.isEnum) {
            return true;
        }
        if (!shape.isPlainRecord || depth == IMMUTABLE_DEPTH_MAX) {
            return false;
        }

        for (int i = 0; i < shape.kinds.length; i++) {
            if (shape.scalars[i] == null) {
                Shape field = Shape.named(shape.kinds[i].name());
                if (field == null || !isImmutable(field, depth + 1)) {
                    return false;
                }
            }
        }
        return true;
    }

    static ValueClass of(Object value) {
        Class<?> type = value.getClass();
        int bucket = type.getName().hashCode() & BUCKETS.length - 1;
        for (ValueClass known = BUCKETS[bucket]; known != null; known = known.next) {
            if (known.type == type) {
                return known;
            }
        }

        ValueClass added = new ValueClass(value, BUCKETS[bucket]);
        BUCKETS[bucket] = added;
        return added;
    }

    /** Returns {@link Containers#nameOf} for an object of this class. */
    String containerName(Object value) {
        return container != null ? container : Containers.nameOf(value);
    }
}
