package millrace.values;

import java.util.Base64;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Restores the value of a tag. */
final class Tags {
    private Tags() {}

    /** Takes the kind, the plain value, and for some kinds the name of a class. */
    static Object restore(List<?> parts) {
        String kind = (String) parts.get(0);
        Object plain = parts.get(1);
        String detail = parts.size() > 2 ? (String) parts.get(2) : null;
        return switch (kind) {
            case "Integer" -> Integer.valueOf(((Long) plain).intValue());
            case "Tuple2" -> Tuple2.of(item(plain, 0), item(plain, 1));
            case "Tuple3" -> Tuple3.of(item(plain, 0), item(plain, 1), item(plain, 2));
            case "Optional" -> Optional.ofNullable(plain);
            case "bytes" -> Base64.getDecoder().decode((String) plain);
            case "number" -> Scalar.tagged(detail).parser().apply((String) plain);
            case "array" -> Containers.array(Kind.parse(detail), (List<?>) plain);
            case "list", "set" -> {
                if (Hashing.isDescribed(detail)) {
                    yield Hashing.set(detail, (List<?>) plain);
                }
                Collection<Object> items = Containers.collection(detail == null ? "Set" : detail);
                items.addAll((List<?>) plain);
                yield items;
            }
            case "map" -> {
                if (Hashing.isDescribed(detail)) {
                    yield Hashing.map(detail, (List<?>) plain);
                }
                Map<Object, Object> map = Containers.map(detail == null ? "Map" : detail);
                for (Object pair : (List<?>) plain) {
                    map.put(item(pair, 0), item(pair, 1));
                }
                yield map;
            }
            default -> other(kind, plain);
        };
    }

    private static Object item(Object list, int index) {
        return ((List<?>) list).get(index);
    }

    private static Object other(String kind, Object plain) {
        Scalar scalar = Scalar.tagged(kind);
        if (scalar != null && plain instanceof String text) {
            return scalar.parser().apply(text);
        }
        Shape shape = Shape.named(kind);
        if (shape == null) {
            throw new IllegalStateException(
                    "the job's state has a "
                            + kind
                            + ", but the application has no such class: keep its name and package");
        }
        return plain instanceof String name
                ? shape.constant(name)
                : shape.restore((Map<?, ?>) plain);
    }
}
