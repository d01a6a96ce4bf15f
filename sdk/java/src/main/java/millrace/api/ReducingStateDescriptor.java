package millrace.api;

/** Names a {@link ReducingState}, and gives it its function. */
public final class ReducingStateDescriptor<T> extends StateDescriptor {
    private final ReduceFunction<T> function;

    public ReducingStateDescriptor(String name, ReduceFunction<T> function, Class<T> type) {
        this(name, function, TypeInformation.of(type));
    }

    public ReducingStateDescriptor(
            String name, ReduceFunction<T> function, TypeInformation<T> type) {
        super(name, Types.ANY, type);
        this.function = function;
    }

    ValueStateDescriptor<T> asValue() {
        ValueStateDescriptor<T> value =
                new ValueStateDescriptor<>(getName(), Batch.<TypeInformation<T>>cast(valueType));
        value.ttlMs = ttlMs;
        return value;
    }

    ReducingState<T> over(ValueState<T> state) {
        return new ReducingState<>() {
            @Override
            public T get() {
                return state.value();
            }

            @Override
            public void add(T value) throws Exception {
                T before = state.value();
                state.update(before == null ? value : function.reduce(before, value));
            }

            @Override
            public void clear() {
                state.clear();
            }
        };
    }
}
