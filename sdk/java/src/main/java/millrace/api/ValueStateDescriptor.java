package millrace.api;

/** Names a state with one value for each key. */
public final class ValueStateDescriptor<T> extends StateDescriptor {
    public ValueStateDescriptor(String name) {
        super(name);
    }

    /** As in Flink. Values carry their classes, so the types only guide the compiler. */
    public ValueStateDescriptor(String name, Class<T> type) {
        super(name);
    }
}
