package millrace.values;

/** Copies values. Internal to the SDK. */
public final class Copies {
    private Copies() {}

    /** Returns what would come back if the value were stored, or refuses it. */
    public static <T> T of(T value) {
        return of(value, ValueWriter.Mode.VALUE);
    }

    @SuppressWarnings("unchecked")
    public static <T> T of(T value, ValueWriter.Mode mode) {
        if (isImmutable(value)) {
            return value;
        }
        if (value instanceof Tuple2<?, ?> pair && isImmutable(pair.f0) && isImmutable(pair.f1)) {
            return (T) Tuple2.of(pair.f0, pair.f1);
        }
        return (T) ValueReader.read(ValueWriter.text(value, mode));
    }

    private static boolean isImmutable(Object value) {
        return value instanceof String
                || value instanceof Long
                || value instanceof Integer
                || value instanceof Double;
    }
}
