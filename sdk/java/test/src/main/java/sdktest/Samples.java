package sdktest;

import millrace.api.Collector;
import millrace.api.KeyedProcessFunction;
import millrace.api.ListState;
import millrace.api.ListStateDescriptor;
import millrace.api.MapState;
import millrace.api.MapStateDescriptor;
import millrace.api.OpenContext;
import millrace.api.StreamExecutionEnvironment;
import millrace.api.ValueState;
import millrace.api.ValueStateDescriptor;
import millrace.values.Tuple2;
import millrace.values.Tuple3;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.DayOfWeek;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.Month;
import java.time.MonthDay;
import java.time.Period;
import java.time.Year;
import java.time.YearMonth;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Seeded random values, and a pipeline that sends each as a record, a key and every kind of state.
 */
final class Samples {
    enum Colour {
        RED,
        GREEN {
            @Override
            public String toString() {
                return "green";
            }
        }
    }

    record Box<T>(T content, int size, double weight, char mark, boolean isOpen) {}

    record Sorted(TreeSet<String> tags, List<LinkedList<Long>> runs, TreeMap<String, Long> sums) {}

    static class Animal {
        private short legs;
    }

    static final class Dog extends Animal {
        Object toy;
        float age;
        byte rank;
    }

    private Samples() {}

    static Object of(long seed) {
        return value(new Random(seed), 3);
    }

    private static Object scalar(Random random) {
        long bits = random.nextLong() >> random.nextInt(64);
        Instant instant = Instant.ofEpochSecond(random.nextInt(), random.nextInt(1_000_000_000));
        return switch (random.nextInt(24)) {
            case 0 -> null;
            case 1 -> bits;
            case 2 -> (int) bits;
            case 3 -> (short) bits;
            case 4 -> (byte) bits;
            case 5 -> (char) bits;
            case 6 -> bits > 0;
            case 7, 8 -> Double.longBitsToDouble(random.nextLong());
            case 9 -> Float.intBitsToFloat(random.nextInt());
            case 10 ->
                    List.<Object>of(
                                    -0.0,
                                    1.0,
                                    Double.NaN,
                                    Double.NEGATIVE_INFINITY,
                                    Double.MIN_VALUE,
                                    Double.MAX_VALUE,
                                    3.6022142847319348E16,
                                    2.8597881E-34f,
                                    Long.MIN_VALUE,
                                    "\ufdd0")
                            .get(random.nextInt(10));
            case 11 -> BigInteger.valueOf(bits).pow(random.nextInt(4));
            case 12 -> BigDecimal.valueOf(bits, random.nextInt(30) - 10);
            case 13 ->
                    UUID.fromString(
                            "123e4567-e89b-12d3-a456-4266" + (10_000_000 + random.nextInt(1000)));
            case 14 -> Colour.values()[random.nextInt(2)];
            case 15 -> instant;
            case 16 -> instant.atZone(ZoneId.of("Europe/Berlin"));
            case 17 -> instant.atOffset(ZoneOffset.ofHours(-3));
            case 18 -> LocalDate.ofEpochDay(random.nextInt(50_000));
            case 19 -> LocalDateTime.ofInstant(instant, ZoneOffset.UTC);
            case 20 -> Duration.ofNanos(bits);
            case 21 ->
                    List.<Object>of(
                                    DayOfWeek.FRIDAY,
                                    Month.MAY,
                                    Year.of(33),
                                    YearMonth.of(random.nextInt(-20_000, 20_000), 2),
                                    MonthDay.of(2, 29),
                                    Period.of(1, -2, 3),
                                    LocalTime.NOON,
                                    ZoneId.of("Asia/Tokyo"),
                                    ZoneOffset.UTC)
                            .get(random.nextInt(9));
            default -> text(random);
        };
    }

    private static String text(Random random) {
        String alphabet = "ab \"\\\n\0\u007f\u00e4\u20ac\ud83d\ude00\ufdd0";
        StringBuilder text = new StringBuilder();
        for (int i = random.nextInt(6); i > 0; i--) {
            text.append(alphabet.charAt(random.nextInt(alphabet.length())));
        }
        return text.toString();
    }

    private static Object value(Random random, int depth) {
        if (depth == 0 || random.nextInt(4) == 0) {
            return scalar(random);
        }
        Object a = value(random, depth - 1);
        Object b = value(random, depth - 1);
        return switch (random.nextInt(16)) {
            case 0 -> new ArrayList<>(Arrays.asList(a, b));
            case 1 -> new LinkedList<>(Arrays.asList(a, b));
            case 2 -> new HashSet<>(Arrays.asList(scalar(random), text(random)));
            case 3 -> new TreeSet<>(List.of(text(random), text(random)));
            case 4 -> filled(new HashMap<>(), scalar(random), a);
            case 5 -> filled(filled(new LinkedHashMap<>(), text(random), a), "\ufdd0", b);
            case 6 -> filled(new TreeMap<>(), random.nextInt(), a);
            case 7 -> Tuple2.of(a, b);
            case 8 -> Tuple3.of(a, b, Optional.ofNullable(scalar(random)));
            case 9 ->
                    new Box<>(
                            a,
                            random.nextInt(),
                            random.nextDouble(),
                            (char) random.nextInt(),
                            depth > 1);
            case 10 -> dog(random, a);
            case 11 ->
                    new Object[] {
                        a,
                        new byte[] {(byte) random.nextInt()},
                        new int[][] {{random.nextInt()}, {}}
                    };
            case 12 ->
                    new Object[] {
                        new String[] {text(random), null},
                        new double[] {random.nextDouble(), 2},
                        new Colour[] {Colour.GREEN}
                    };
            case 13 -> filled(new LinkedHashMap<>(), text(random), a);
            case 14 ->
                    new Sorted(
                            new TreeSet<>(List.of(text(random), text(random))),
                            List.of(new LinkedList<>(List.of(random.nextLong()))),
                            new TreeMap<>(Map.of(text(random), 1L, "z", 2L)));
            default -> new ArrayDeque<>(List.of(text(random), random.nextLong()));
        };
    }

    private static Map<Object, Object> filled(Map<Object, Object> map, Object key, Object value) {
        map.put(key, value);
        return map;
    }

    private static Dog dog(Random random, Object toy) {
        Dog dog = new Dog();
        ((Animal) dog).legs = (short) random.nextInt();
        dog.toy = toy;
        dog.age = random.nextFloat();
        dog.rank = (byte) random.nextInt();
        return dog;
    }

    /**
     * Describes a value without the SDK. A key comes back as an equal value, so its collections may
     * have other classes.
     */
    static String show(Object value, boolean isKey) {
        if (value == null) {
            return "null";
        }
        List<?> parts = parts(value);
        boolean isEqualOnly =
                isKey && (value instanceof List || value instanceof Set || value instanceof Map);
        String type = isEqualOnly ? "" : value.getClass().getName();
        if (parts == null) {
            return type + ":" + showScalar(value);
        }
        Stream<String> shown = parts.stream().map(part -> show(part, isKey));
        boolean hasNoOrder =
                value.getClass() == HashSet.class
                        || value.getClass() == HashMap.class
                        || (isEqualOnly && !(value instanceof List));
        return type
                + (hasNoOrder ? shown.sorted() : shown).collect(Collectors.joining(",", "(", ")"));
    }

    /** Returns null for a value without parts. */
    private static List<?> parts(Object value) {
        if (value instanceof Collection<?> items) {
            return new ArrayList<>(items);
        } else if (value instanceof Map<?, ?> map) {
            return map.entrySet().stream()
                    .map(entry -> Tuple2.of(entry.getKey(), entry.getValue()))
                    .toList();
        } else if (value instanceof Object[] items) {
            return Arrays.asList(items);
        } else if (value instanceof Tuple2<?, ?> pair) {
            return Arrays.asList(pair.f0, pair.f1);
        } else if (value instanceof Tuple3<?, ?, ?> triple) {
            return Arrays.asList(triple.f0, triple.f1, triple.f2);
        } else if (value instanceof Optional<?> optional) {
            return Collections.singletonList(optional.orElse(null));
        } else if (value instanceof Box<?> box) {
            return Arrays.asList(box.content, box.size, box.weight, box.mark, box.isOpen);
        } else if (value instanceof Dog dog) {
            return Arrays.asList(((Animal) dog).legs, dog.toy, dog.age, dog.rank);
        } else if (value instanceof Sorted sorted) {
            return List.of(sorted.tags, sorted.runs.get(0).getFirst(), sorted.sums);
        }
        return value instanceof double[] doubles ? Arrays.stream(doubles).boxed().toList() : null;
    }

    private static String showScalar(Object value) {
        String text =
                value instanceof Double number
                        ? Long.toHexString(Double.doubleToLongBits(number))
                        : value instanceof Float number
                                ? Integer.toHexString(Float.floatToIntBits(number))
                                : value instanceof byte[] bytes
                                        ? Arrays.toString(bytes)
                                        : value instanceof int[] ints
                                                ? Arrays.toString(ints)
                                                : value.toString();
        return text.chars()
                .mapToObj(c -> c > ' ' && c < 127 ? "" + (char) c : "<" + c + ">")
                .collect(Collectors.joining());
    }

    static void describe(StreamExecutionEnvironment env) {
        Tests.write(
                Tests.lines(env, "seeds")
                        .map(seed -> Tuple2.of(seed, of(Long.parseLong(seed))))
                        .keyBy(pair -> pair)
                        .process(new Keep()),
                "samples");
    }

    /** Stores each value, and shows it at the end of the input. */
    private static final class Keep
            extends KeyedProcessFunction<Tuple2<String, Object>, Tuple2<String, Object>, String> {
        private ValueState<Object> value;
        private ListState<Object> list;
        private MapState<Object, Object> map;

        @Override
        public void open(OpenContext context) {
            value = getRuntimeContext().getState(new ValueStateDescriptor<>("value"));
            list = getRuntimeContext().getListState(new ListStateDescriptor<>("list"));
            map = getRuntimeContext().getMapState(new MapStateDescriptor<>("map"));
        }

        @Override
        public void processElement(
                Tuple2<String, Object> pair, Context context, Collector<String> out) {
            value.update(pair.f1);
            list.add(pair.f1);
            map.put(pair.f1, pair.f1);
            context.timerService().registerEventTimeTimer(1);
        }

        @Override
        public void onTimer(long time, OnTimerContext context, Collector<String> out) {
            Tuple2<String, Object> key = context.getCurrentKey();
            out.collect(
                    row(
                            key.f0,
                            key.f1,
                            map.keys().iterator().next(),
                            value.value(),
                            list.get().get(0),
                            map.get(key.f1)));
        }
    }

    static String row(
            String seed, Object key, Object mapKey, Object value, Object element, Object mapValue) {
        return String.join(
                " ",
                seed,
                show(key, true),
                show(mapKey, true),
                show(value, false),
                show(element, false),
                show(mapValue, false));
    }
}
