package millrace.api;

/** Adds up one field, and keeps the others of the first record. */
record Sum<T>(Field field) implements ReduceFunction<T> {
    @Override
    public T reduce(T first, T second) {
        return field.with(first, add(field.get(first), field.get(second)));
    }

    private Object add(Object a, Object b) {
        if (a instanceof Integer x && b instanceof Integer y) {
            return x + y;
        } else if (a instanceof Long x && b instanceof Long y) {
            return x + y;
        } else if (a instanceof Double x && b instanceof Double y) {
            return x + y;
        } else if (a instanceof Float x && b instanceof Float y) {
            return x + y;
        } else if (a instanceof Short x && b instanceof Short y) {
            return (short) (x + y);
        } else if (a instanceof Byte x && b instanceof Byte y) {
            return (byte) (x + y);
        }
        throw new IllegalArgumentException(
                field.call + " adds only primitive numbers of one type: use reduce()");
    }
}
