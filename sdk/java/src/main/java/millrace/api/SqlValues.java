package millrace.api;

import millrace.values.Copies;
import millrace.values.Layout;
import millrace.values.Tuple2;
import millrace.values.Tuple3;

import java.lang.reflect.Array;
import java.math.BigDecimal;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** Converts between SQL's JSON and the classes that Flink gives a function by default. */
final class SqlValues {
    private SqlValues() {}

    /** A single value may be the text of a map's key. */
    static Object read(Object json, Object type) {
        if (json == null) {
            return null;
        }
        if (type instanceof List<?> nested) {
            return switch ((String) nested.get(0)) {
                case "ARRAY" -> array((List<?>) json, nested.get(1));
                case "MAP" -> map((Map<?, ?>) json, nested.get(1), nested.get(2));
                default -> row((Map<?, ?>) json, (List<?>) nested.get(1));
            };
        }
        if (json instanceof Long && type.equals("BIGINT")) {
            return json;
        }
        if (json instanceof Long number && type.equals("INT")) {
            return Math.toIntExact(number);
        }
        if (type.equals("BYTES")) {
            List<?> numbers = (List<?>) json;
            byte[] bytes = new byte[numbers.size()];
            for (int i = 0; i < bytes.length; i++) {
                bytes[i] = ((Long) numbers.get(i)).byteValue();
            }
            return bytes;
        }
        String text = json.toString();
        return switch ((String) type) {
            case "BOOLEAN" -> Boolean.valueOf(text);
            case "INT" -> Integer.valueOf(text);
            case "BIGINT" -> Long.valueOf(text);
            case "DOUBLE" -> Double.valueOf(text);
            case "DECIMAL" -> new BigDecimal(text);
            case "DATE" -> LocalDate.parse(text);
            case "TIME" -> LocalTime.parse(text);
            case "TIMESTAMP", "TIMESTAMP_NANOS" ->
                    text.endsWith("Z") ? Instant.parse(text) : LocalDateTime.parse(text);
            default -> text;
        };
    }

    private static Object[] array(List<?> items, Object type) {
        Object[] array = (Object[]) Array.newInstance(classOf(type), items.size());
        for (int i = 0; i < array.length; i++) {
            array[i] = read(items.get(i), type);
        }
        return array;
    }

    private static Class<?> classOf(Object type) {
        return switch ((String) (type instanceof List<?> nested ? nested.get(0) : type)) {
            case "ARRAY" -> Array.newInstance(classOf(Batch.item(type, 1)), 0).getClass();
            case "MAP" -> Map.class;
            case "ROW" -> Row.class;
            case "BYTES" -> byte[].class;
            case "BOOLEAN" -> Boolean.class;
            case "INT" -> Integer.class;
            case "BIGINT" -> Long.class;
            case "DOUBLE" -> Double.class;
            case "DECIMAL" -> BigDecimal.class;
            case "DATE" -> LocalDate.class;
            case "TIME" -> LocalTime.class;
            // The protocol has one type for both kinds, and an empty array does not show its kind.
            case "TIMESTAMP", "TIMESTAMP_NANOS" -> Object.class;
            default -> String.class;
        };
    }

    private static Map<Object, Object> map(Map<?, ?> json, Object keys, Object values) {
        Map<Object, Object> map = new LinkedHashMap<>();
        json.forEach((key, value) -> map.put(read(key, keys), read(value, values)));
        return map;
    }

    private static Row row(Map<?, ?> json, List<?> types) {
        List<String> names = new ArrayList<>();
        Object[] fields = new Object[types.size()];
        for (int i = 0; i < fields.length; i++) {
            names.add(Batch.item(types.get(i), 0));
            fields[i] = read(json.get(names.get(i)), Batch.item(types.get(i), 1));
        }
        return new Row(fields, names);
    }

    /** Returns a copy of a result that SQL can read when it is written without tags. */
    static Object written(Object value) {
        if (value == null
                || value instanceof String
                || value instanceof Long
                || value instanceof Integer
                || value instanceof Double
                || value instanceof Boolean) {
            return value;
        } else if (value instanceof BigDecimal number) {
            return number.toPlainString();
        } else if (value instanceof LocalDate
                || value instanceof LocalTime
                || value instanceof LocalDateTime
                || value instanceof Instant) {
            return value.toString();
        } else if (value instanceof byte[] bytes) {
            List<Object> numbers = new ArrayList<>();
            for (byte number : bytes) {
                numbers.add(number & 0xff);
            }
            return numbers;
        } else if (value instanceof Row row) {
            return written(row.fields);
        } else if (value instanceof Tuple2<?, ?> pair) {
            return written(Arrays.asList(pair.f0, pair.f1));
        } else if (value instanceof Tuple3<?, ?, ?> triple) {
            return written(Arrays.asList(triple.f0, triple.f1, triple.f2));
        } else if (value instanceof Object[] items) {
            return written(Arrays.asList(items));
        } else if (value instanceof Collection<?> items) {
            List<Object> list = new ArrayList<>();
            items.forEach(item -> list.add(written(item)));
            return list;
        }
        Map<Object, Object> fields = new LinkedHashMap<>();
        if (value instanceof Map<?, ?> map) {
            map.forEach(
                    (key, item) ->
                            fields.put(
                                    written(
                                            Objects.requireNonNull(
                                                    key, "the key of a map must not be null")),
                                    written(item)));
            return fields;
        }
        Layout layout = Layout.named(value.getClass().getName());
        if (layout == null) {
            return Copies.of(value);
        }
        Object[] values = layout.read(value);
        for (int i = 0; i < values.length; i++) {
            fields.put(layout.names().get(i), written(values[i]));
        }
        return fields;
    }
}
