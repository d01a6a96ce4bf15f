package millrace.values;

import java.util.Collection;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Gives the collections in a field the classes that it declares. A key does not say which they had,
 * since equal collections have to be one key.
 */
final class Declared {
    private Declared() {}

    /** Returns whether the kind, or one within it, cannot hold a key's plain collections. */
    static boolean isSpecial(Kind kind) {
        boolean isSpecial = special(kind) != null;
        for (Kind argument : kind.arguments()) {
            isSpecial |= isSpecial(argument);
        }
        return isSpecial;
    }

    private static String special(Kind kind) {
        return switch (Containers.shortName(kind.name())) {
            case "LinkedList", "Deque", "Queue" -> "LinkedList";
            case "TreeSet", "SortedSet", "NavigableSet" -> "TreeSet";
            case "TreeMap", "SortedMap", "NavigableMap" -> "TreeMap";
            default -> null;
        };
    }

    static Object fit(Object value, Kind kind) {
        if (!isSpecial(kind)) {
            return value;
        }
        Kind first = kind.argument(0);
        Kind second = kind.argument(1);
        boolean keepsClass =
                special(kind) == null
                        || value instanceof Queue
                        || value instanceof TreeSet
                        || value instanceof TreeMap;
        if (keepsClass && !isSpecial(first) && !isSpecial(second) && kind.arguments().size() < 3) {
            return value;
        } else if (value instanceof Collection<?> items) {
            Collection<Object> fitting =
                    Containers.collection(keepsClass ? Containers.nameOf(items) : special(kind));
            items.forEach(item -> fitting.add(fit(item, first)));
            return fitting;
        } else if (value instanceof Map<?, ?> map) {
            Map<Object, Object> fitting =
                    Containers.map(keepsClass ? Containers.nameOf(map) : special(kind));
            map.forEach((key, item) -> fitting.put(fit(key, first), fit(item, second)));
            return fitting;
        } else if (value instanceof Optional<?> optional) {
            return optional.map(item -> fit(item, first));
        } else if (value instanceof Tuple2<?, ?> pair) {
            return Tuple2.of(fit(pair.f0, first), fit(pair.f1, second));
        } else if (value instanceof Tuple3<?, ?, ?> triple) {
            return Tuple3.of(
                    fit(triple.f0, first),
                    fit(triple.f1, second),
                    fit(triple.f2, kind.argument(2)));
        }
        return value;
    }
}
