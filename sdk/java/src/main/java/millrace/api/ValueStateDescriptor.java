package millrace.api;

/**
 * Names a state with one value for each key. An upgrade checks the stored values against its type.
 */
public final class ValueStateDescriptor<T> extends StateDescriptor {
    public ValueStateDescriptor(String name) {
        super(name, Types.ANY, Types.ANY);
    }

    public ValueStateDescriptor(String name, Class<T> type) {
        this(name, TypeInformation.of(type));
    }

    public ValueStateDescriptor(String name, TypeInformation<T> type) {
        super(name, Types.ANY, type);
    }
}
