package millrace.api;

/** Names a state with a list for each key. */
public final class ListStateDescriptor<T> extends StateDescriptor {
    public ListStateDescriptor(String name) {
        super(name);
    }

    /** As in Flink. Values carry their classes, so the types only guide the compiler. */
    public ListStateDescriptor(String name, Class<T> elementType) {
        super(name);
    }
}
