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

    private static boolean hasClass(Object value, Kind kind) {
        return special(kind) == null
                || value instanceof Queue
                || value instanceof TreeSet
                || value instanceof TreeMap;
    }

    /** A copy would lose a table's size and shared parts, so what fits already stays. */
    private static boolean fits(Object value, Kind kind) {
        if (value == null || !isSpecial(kind)) {
            return true;
        } else if (!hasClass(value, kind)) {
            return false;
        } else if (value instanceof Collection<?> items) {
            return allFit(items, kind.argument(0));
        } else if (value instanceof Map<?, ?> map) {
            return allFit(map.keySet(), kind.argument(0)) && allFit(map.values(), kind.argument(1));
        } else if (value instanceof Optional<?> optional) {
            return fits(optional.orElse(null), kind.argument(0));
        } else if (value instanceof Tuple2<?, ?> pair) {
            return fits(pair.f0, kind.argument(0)) && fits(pair.f1, kind.argument(1));
        } else if (value instanceof Tuple3<?, ?, ?> triple) {
            return fits(triple.f0, kind.argument(0))
                    && fits(triple.f1, kind.argument(1))
                    && fits(triple.f2, kind.argument(2));
        }
        return true;
    }

    private static boolean allFit(Collection<?> items, Kind kind) {
        if (isSpecial(kind)) {
            for (Object item : items) {
                if (!fits(item, kind)) {
                    return false;
                }
            }
        }
        return true;
    }

    static Object fit(Object value, Kind kind) {
        if (fits(value, kind)) {
            return value;
        }
        Kind first = kind.argument(0);
        Kind second = kind.argument(1);
        boolean keepsClass = hasClass(value, kind);
        if (value instanceof Collection<?> items) {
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
