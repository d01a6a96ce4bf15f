package millrace.api;

/** Names a state with a list. An upgrade checks the stored elements against its type. */
public final class ListStateDescriptor<T> extends StateDescriptor {
    public ListStateDescriptor(String name) {
        super(name, Types.ANY, Types.ANY);
    }

    public ListStateDescriptor(String name, Class<T> elementType) {
        this(name, TypeInformation.of(elementType));
    }

    public ListStateDescriptor(String name, TypeInformation<T> elementType) {
        super(name, Types.ANY, elementType);
    }
}
