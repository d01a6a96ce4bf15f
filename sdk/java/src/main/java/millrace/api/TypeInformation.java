package millrace.api;

import millrace.values.Layout;

import java.util.List;

/**
 * A type with its arguments. Values carry their classes, so no job needs one to run. It lets an
 * upgrade see that stored values no longer fit, where Java has erased the type.
 */
public final class TypeInformation<T> {
    final Class<?> type;
    private final List<TypeInformation<?>> arguments;

    TypeInformation(Class<?> type, List<TypeInformation<?>> arguments) {
        this.type = type;
        this.arguments = arguments;
    }

    public static <T> TypeInformation<T> of(Class<T> type) {
        return new TypeInformation<>(type == null ? Object.class : Layout.boxed(type), List.of());
    }

    /** A hint's type is erased in WebAssembly, so the result admits any value. */
    public static <T> TypeInformation<T> of(TypeHint<T> hint) {
        return Batch.cast(Types.ANY);
    }

    TypeInformation<?> argument(int index) {
        return index < arguments.size() ? arguments.get(index) : Types.ANY;
    }
}
