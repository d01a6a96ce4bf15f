package millrace.api;

import millrace.values.Tuple2;
import millrace.values.Tuple3;

/** Adds up one field of tuples, and keeps the others of the first. */
record Sum<T>(int field) implements ReduceFunction<T> {
    @Override
    public T reduce(T first, T second) {
        if (first instanceof Tuple2<?, ?> a
                && second instanceof Tuple2<?, ?> b
                && field >= 0
                && field < 2) {
            return Batch.cast(Tuple2.of(at(0, a.f0, b.f0), at(1, a.f1, b.f1)));
        }
        if (first instanceof Tuple3<?, ?, ?> a
                && second instanceof Tuple3<?, ?, ?> b
                && field >= 0
                && field < 3) {
            return Batch.cast(Tuple3.of(at(0, a.f0, b.f0), at(1, a.f1, b.f1), at(2, a.f2, b.f2)));
        }
        throw new IllegalArgumentException(
                "sum(" + field + ") needs tuples with such a field: use reduce()");
    }

    private Object at(int index, Object a, Object b) {
        if (index != field) {
            return a;
        } else if (a instanceof Integer x && b instanceof Integer y) {
            return x + y;
        } else if (a instanceof Long x && b instanceof Long y) {
            return x + y;
        } else if (a instanceof Double x && b instanceof Double y) {
            return x + y;
        }
        throw new IllegalArgumentException(
                "sum(" + field + ") adds only Integer, Long and Double: use reduce()");
    }
}
