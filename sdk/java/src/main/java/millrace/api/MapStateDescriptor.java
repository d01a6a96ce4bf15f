package millrace.api;

/** Names a state with a map. An upgrade checks the stored entries against its types. */
public final class MapStateDescriptor<K, V> extends StateDescriptor {
    public MapStateDescriptor(String name) {
        super(name, Types.ANY, Types.ANY);
    }

    public MapStateDescriptor(String name, Class<K> keyType, Class<V> valueType) {
        this(name, TypeInformation.of(keyType), TypeInformation.of(valueType));
    }

    public MapStateDescriptor(
            String name, TypeInformation<K> keyType, TypeInformation<V> valueType) {
        super(name, keyType, valueType);
    }
}
