package millrace.api;

/**
 * Reductions by one field: a position in a tuple, or the name of a field, such as {@code price} or
 * {@code order.price}. {@code sum}, {@code min} and {@code max} keep the other fields of the first
 * record. {@code minBy} and {@code maxBy} keep a whole record, in a tie the first unless {@code
 * first} is false.
 */
public interface Aggregations<T> {
    SingleOutputStreamOperator<T> reduce(ReduceFunction<T> function);

    default SingleOutputStreamOperator<T> sum(int field) {
        return reduce(new Sum<>(new Field("sum", field)));
    }

    default SingleOutputStreamOperator<T> sum(String field) {
        return reduce(new Sum<>(new Field("sum", field)));
    }

    default SingleOutputStreamOperator<T> min(int field) {
        return reduce(new Extreme<>(new Field("min", field), -1, Extreme.Keeps.FIELD));
    }

    default SingleOutputStreamOperator<T> min(String field) {
        return reduce(new Extreme<>(new Field("min", field), -1, Extreme.Keeps.FIELD));
    }

    default SingleOutputStreamOperator<T> max(int field) {
        return reduce(new Extreme<>(new Field("max", field), 1, Extreme.Keeps.FIELD));
    }

    default SingleOutputStreamOperator<T> max(String field) {
        return reduce(new Extreme<>(new Field("max", field), 1, Extreme.Keeps.FIELD));
    }

    default SingleOutputStreamOperator<T> minBy(int field) {
        return minBy(field, true);
    }

    default SingleOutputStreamOperator<T> minBy(String field) {
        return minBy(field, true);
    }

    default SingleOutputStreamOperator<T> minBy(int field, boolean first) {
        return reduce(new Extreme<>(new Field("minBy", field), -1, Extreme.Keeps.record(first)));
    }

    default SingleOutputStreamOperator<T> minBy(String field, boolean first) {
        return reduce(new Extreme<>(new Field("minBy", field), -1, Extreme.Keeps.record(first)));
    }

    default SingleOutputStreamOperator<T> maxBy(int field) {
        return maxBy(field, true);
    }

    default SingleOutputStreamOperator<T> maxBy(String field) {
        return maxBy(field, true);
    }

    default SingleOutputStreamOperator<T> maxBy(int field, boolean first) {
        return reduce(new Extreme<>(new Field("maxBy", field), 1, Extreme.Keeps.record(first)));
    }

    default SingleOutputStreamOperator<T> maxBy(String field, boolean first) {
        return reduce(new Extreme<>(new Field("maxBy", field), 1, Extreme.Keeps.record(first)));
    }
}
