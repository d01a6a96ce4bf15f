package millrace.api;

/** Keeps the least or the greatest value of a field. {@code sign} is -1 or 1. */
record Extreme<T>(Field field, int sign, Keeps keeps) implements ReduceFunction<T> {
    enum Keeps {
        /** The first record, with that value in its field. */
        FIELD,
        /** The first record that has the value. */
        FIRST,
        LAST;

        static Keeps record(boolean isFirst) {
            return isFirst ? FIRST : LAST;
        }
    }

    @Override
    public T reduce(T first, T second) {
        Object a = field.get(first);
        Object b = field.get(second);
        if (!(a instanceof Comparable) || b == null) {
            throw new IllegalArgumentException(
                    field.call + " needs a field that is Comparable and not null: use reduce()");
        }
        int lead = sign * Integer.signum(Batch.<Comparable<Object>>cast(a).compareTo(b));
        if (lead > 0 || (lead == 0 && keeps == Keeps.FIRST)) {
            return first;
        }
        return keeps == Keeps.FIELD ? field.with(first, b) : second;
    }
}
