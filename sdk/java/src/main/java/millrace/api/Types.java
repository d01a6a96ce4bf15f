package millrace.api;

import millrace.values.Tuple2;
import millrace.values.Tuple3;

import java.math.BigDecimal;
import java.util.List;
import java.util.Map;

/** The types of common values. */
public final class Types {
    static final TypeInformation<Object> ANY = of(Object.class);

    public static final TypeInformation<String> STRING = of(String.class);
    public static final TypeInformation<Boolean> BOOLEAN = of(Boolean.class);
    public static final TypeInformation<Byte> BYTE = of(Byte.class);
    public static final TypeInformation<Short> SHORT = of(Short.class);
    public static final TypeInformation<Integer> INT = of(Integer.class);
    public static final TypeInformation<Long> LONG = of(Long.class);
    public static final TypeInformation<Float> FLOAT = of(Float.class);
    public static final TypeInformation<Double> DOUBLE = of(Double.class);
    public static final TypeInformation<BigDecimal> BIG_DEC = of(BigDecimal.class);

    private Types() {}

    private static <T> TypeInformation<T> of(Class<?> type, TypeInformation<?>... arguments) {
        return new TypeInformation<>(type, List.of(arguments));
    }

    public static <T> TypeInformation<T> TUPLE(TypeInformation<?>... fields) {
        if (fields.length != 2 && fields.length != 3) {
            throw new IllegalArgumentException(
                    "a tuple has 2 or 3 fields, not " + fields.length + ": use a record");
        }
        return of(fields.length == 2 ? Tuple2.class : Tuple3.class, fields);
    }

    public static <E> TypeInformation<List<E>> LIST(TypeInformation<E> elements) {
        return of(List.class, elements);
    }

    public static <K, V> TypeInformation<Map<K, V>> MAP(
            TypeInformation<K> keys, TypeInformation<V> values) {
        return of(Map.class, keys, values);
    }

    public static <T> TypeInformation<T> POJO(Class<T> type) {
        return of(type);
    }
}
