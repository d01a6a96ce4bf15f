package millrace.api;

/** Names a state with a map for each key. */
public final class MapStateDescriptor<K, V> extends StateDescriptor {
    public MapStateDescriptor(String name) {
        super(name);
    }

    /** As in Flink. Values carry their classes, so the types only guide the compiler. */
    public MapStateDescriptor(String name, Class<K> keyType, Class<V> valueType) {
        super(name);
    }
}
