package sdktest;

import millrace.api.MapFunction;
import millrace.values.Copies;
import millrace.values.Tuple2;
import millrace.values.ValueWriter;

import org.apache.commons.lang3.StringUtils;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStreamWriter;
import java.io.Serializable;
import java.io.Writer;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.math.BigDecimal;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.DoubleBuffer;
import java.nio.charset.StandardCharsets;
import java.text.Normalizer;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.Month;
import java.time.Period;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Currency;
import java.util.Date;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Expressions for which the component's class library has to agree with the JVM's. */
final class Library {
    record Real(double value) {}

    @Retention(RetentionPolicy.RUNTIME)
    @interface Mark {
        String value();
    }

    @Mark("here")
    static final class Marked {}

    private static final List<String> INITIALISED = new ArrayList<>();

    static class Parent {
        static {
            INITIALISED.add("parent");
        }
    }

    static class Middle extends Parent {}

    static final class Child extends Middle {
        static {
            INITIALISED.add("child");
        }

        static List<String> order() {
            return INITIALISED;
        }
    }

    static final Map<String, MapFunction<Integer, Object>> PROBES = new LinkedHashMap<>();

    static {
        // Each probe gets 0, which the compiler cannot know.
        PROBES.put("divide", zero -> 1 / zero);
        PROBES.put(
                "StringUtils",
                zero -> StringUtils.capitalize(StringUtils.stripAccents("\u00e9clair")));
        PROBES.put(
                "blocks",
                zero ->
                        "a\u036f\u0370\u03ff\u0400\u00e9\ud83d\ude00"
                                .replaceAll("\\p{InGreek}|\\p{block=Latin-1 Supplement}", "-")
                                .replaceAll("\\P{InEMOTICONS}", "$0,"));
        PROBES.put("unknown block", zero -> "a".matches("\\p{InNothing}"));
        PROBES.put(
                "normalize",
                zero ->
                        Stream.of(Normalizer.Form.values())
                                .map(
                                        form ->
                                                Normalizer.normalize(
                                                        "\u1e69e\u0301\ufb01\ud55cq\u0307\u0323",
                                                        form))
                                .toList());
        PROBES.put("modulo", zero -> 1L % zero);
        PROBES.put("floorDiv", zero -> Math.floorDiv(1, zero));
        PROBES.put("wrap", zero -> Integer.MIN_VALUE / (zero - 1));
        PROBES.put(
                "casts",
                zero -> List.of((int) (0.0 / zero), (long) (1.0 / zero), (int) (zero - 1e30f)));
        PROBES.put("exact", zero -> Math.addExact(Integer.MAX_VALUE, zero + 1));
        PROBES.put("index", zero -> (new int[zero])[zero]);
        PROBES.put("null", zero -> new HashMap<Integer, String>().get(zero).length());
        PROBES.put("cast", zero -> (String) List.<Object>of(zero).get(0));
        PROBES.put("substring", zero -> "abc".substring(zero + 4));
        PROBES.put("parse", zero -> Integer.parseInt("2147483648"));
        PROBES.put("parse double", zero -> Double.parseDouble("1,5"));
        PROBES.put(
                "parse doubles",
                zero ->
                        Stream.of(
                                        "0.1",
                                        "-1e-320",
                                        "123456789012345678901234567890.5",
                                        "1e400",
                                        " 2.5 ",
                                        "9007199254740993",
                                        "8.41e21",
                                        "4.6302700108996E-213",
                                        "1.8e308",
                                        "-0",
                                        "1.f",
                                        "2.2250738585072011e-308")
                                .map(Double::valueOf)
                                .toList());
        PROBES.put(
                "print doubles",
                zero ->
                        ""
                                + (0.1 + 0.2 + zero)
                                + " "
                                + (1e7 + zero)
                                + " "
                                + (1e-4 + zero)
                                + " "
                                + (100.0 / (3 + zero))
                                + " "
                                + (1.1f + zero));
        PROBES.put(
                "round",
                zero ->
                        List.of(
                                Math.round(zero - 2.5),
                                Math.round(zero - 2.5f),
                                Math.rint(zero + 2.5),
                                Math.ceil(zero - 0.5)));
        PROBES.put(
                "powers",
                zero ->
                        List.of(
                                Math.pow(2 + zero, 10),
                                Math.log10(1000 + zero),
                                Math.cbrt(27 + zero),
                                Math.hypot(3 + zero, 4)));
        PROBES.put(
                "curves",
                zero ->
                        Stream.of(
                                        Math.sin(1 + zero),
                                        Math.log(7 + zero),
                                        Math.exp(2 + zero),
                                        Math.atan2(1 + zero, 2))
                                .map(x -> Math.round(x * 1e12))
                                .toList());
        PROBES.put(
                "remainder",
                zero ->
                        List.of(
                                (zero - 7.5) % 2,
                                (zero + 1e18) % 7,
                                (zero + 5.5f) % 2f,
                                Math.IEEEremainder(zero + 7, 2),
                                Math.IEEEremainder(zero - 5, 2)));
        PROBES.put(
                "seeded",
                zero ->
                        new Random(zero).nextInt(1000)
                                + " "
                                + new Random(zero).nextInt(64)
                                + " "
                                + new Random(zero).nextBoolean());
        PROBES.put(
                "case",
                zero ->
                        "caf\u00e9 \u00c4\u03a3".toUpperCase(Locale.ROOT)
                                + "\u00c4\u00d6".toLowerCase(Locale.ROOT));
        PROBES.put(
                "split",
                zero ->
                        Arrays.asList("a,b,,c,,".split(",")).toString()
                                + Arrays.asList(" a  b".split("\\s+"))
                                + "a1b22".replaceAll("(\\d+)", "<$1>"));
        PROBES.put("strip", zero -> "\u2003a ".strip() + "x".repeat(2) + " ".isBlank());
        PROBES.put(
                "format",
                zero ->
                        String.format(
                                Locale.ROOT,
                                "%,d %8.3f %.0f %.2f %5.1f %s %b",
                                1234567,
                                3.14159,
                                2.5,
                                1.005,
                                123456.75,
                                null,
                                true));
        PROBES.put(
                "record",
                zero ->
                        new Programs.Range(zero, 2)
                                + " "
                                + new Programs.Range(zero, 2).equals(new Programs.Range(0, 2)));
        PROBES.put(
                "synchronized",
                zero -> {
                    synchronized (PROBES) {
                        return new StringBuffer().append(zero).toString().intern();
                    }
                });
        PROBES.put("unsigned", zero -> Integer.divideUnsigned(5, zero));
        PROBES.put("negate", zero -> List.of(-(0.0 * zero), -(0f * zero)));
        PROBES.put(
                "store", zero -> ((Object[]) List.<Object>of(new String[1], 0).get(0))[0] = zero);
        PROBES.put("empty substring", zero -> "abc".substring(zero + 9, 9));
        PROBES.put(
                "record of doubles",
                zero ->
                        List.of(
                                new Real(0.0 / zero).equals(new Real(Double.NaN)),
                                new Real(zero).equals(new Real(-0.0)),
                                new Real(zero + 1.5).hashCode()));
        PROBES.put("address", zero -> "10.0.0.1".matches("(\\d{1,3}\\.){3}\\d{1,3}"));
        PROBES.put("named group", zero -> "\u00e9-1".replaceAll("(?U)(?<a>\\w)-(\\d)", "$2${a}"));
        PROBES.put(
                "joining",
                zero ->
                        Stream.of("", "", "a").collect(Collectors.joining(","))
                                + Optional.of(zero));
        PROBES.put("parallel", zero -> Stream.of(3, 1, 2).parallel().sorted().toList());
        PROBES.put("sigma", zero -> "\u039f\u03a3 \u03a3 \u03a3\u039f".toLowerCase(Locale.ROOT));
        PROBES.put("offset", zero -> Instant.parse("2024-01-01T10:00:00+02:00"));
        PROBES.put(
                "arrays",
                zero ->
                        List.of(
                                Arrays.equals(new long[] {1, 2}, new long[] {1, zero}),
                                Arrays.mismatch(
                                        new byte[20], Arrays.copyOf(new byte[] {0, 1}, 20))));
        PROBES.put(
                "length",
                zero -> {
                    StringBuilder text = new StringBuilder("abc");
                    text.setLength(1);
                    text.setLength(2);
                    return text.append(1e23).toString();
                });
        PROBES.put("insert", zero -> new StringBuilder("a").insert(zero + 2, 'b'));
        PROBES.put("URI", zero -> URI.create("http://a/b/c").resolve("..//%C3%A9?q").getPath());
        PROBES.put("bad URI", zero -> new URI("a b"));
        PROBES.put("saturate", zero -> TimeUnit.DAYS.toNanos(Long.MAX_VALUE / 2 + zero));
        PROBES.put("buffer", zero -> ByteBuffer.allocate(8).putInt(258).putInt(zero).getShort(2));
        PROBES.put(
                "summer time",
                zero ->
                        ZonedDateTime.of(2024, 3, 31, 2, 30, 0, 0, ZoneId.of("Europe/Berlin"))
                                .plusMonths(7));
        PROBES.put(
                "amounts",
                zero ->
                        List.of(
                                Duration.parse("-P1DT9H-0.25S").toNanos(),
                                Period.parse("P9Y-2W1D")));
        PROBES.put("bad duration", zero -> Duration.parse("P1H"));
        PROBES.put("bad date", zero -> LocalDate.parse("2023-02-29"));
        PROBES.put("decimal", zero -> BigDecimal.ONE.divide(BigDecimal.valueOf(3)));
        PROBES.put("bad UUID", zero -> UUID.fromString("nonsense"));
        PROBES.put(
                "UUID",
                zero ->
                        UUID.fromString("123E4567-E89B-12D3-A456-426614174000")
                                + " "
                                + UUID.randomUUID().toString().charAt(14));
        PROBES.put(
                "clock",
                zero ->
                        Math.abs(System.currentTimeMillis() - Instant.now().toEpochMilli()) < 60_000
                                && System.currentTimeMillis() > 1.7e12
                                && System.nanoTime() <= System.nanoTime());
        PROBES.put("enum", zero -> Month.of(zero + 5).compareTo(Month.DECEMBER));
        PROBES.put(
                "boxes",
                zero ->
                        List.of(
                                Long.valueOf(zero) == Long.valueOf(0),
                                Short.valueOf(zero.shortValue()) == Short.valueOf((short) 0),
                                Byte.valueOf(zero.byteValue()) == Byte.valueOf((byte) 0)));
        PROBES.put(
                "mixed",
                zero ->
                        Arrays.asList("a", 'c', new int[0], new StringBuilder()).size()
                                + Arrays.asList("a", new StringBuilder()).toString());
        PROBES.put(
                "serializable",
                zero ->
                        Stream.<Object>of('c', new Date(0), new Exception(), Optional.empty())
                                .map(value -> value instanceof Serializable)
                                .toList());
        PROBES.put(
                "comparable",
                zero -> Stream.of("b", "ab", "a").map(StringBuilder::new).sorted().toList());
        PROBES.put("narrow", zero -> "\u00e9\u20ac\ud83d\ude00\ude00a\ud83d".getBytes("l1"));
        PROBES.put("toArray", zero -> List.<Object>of("a", zero).toArray(new String[0]).length);
        PROBES.put(
                "wrapped order",
                zero ->
                        Copies.of(
                                Collections.unmodifiableMap(
                                        new TreeMap<>(String.CASE_INSENSITIVE_ORDER))));
        PROBES.put("wrapped identity", zero -> Copies.of(new IdentityHashMap<>().keySet()));
        PROBES.put("concurrent null", zero -> new ConcurrentHashMap<>().put("a", null));
        PROBES.put(
                "concurrent map",
                zero -> {
                    Map<Long, Long> map = new ConcurrentHashMap<>();
                    for (long i = 0; i < 200; i++) {
                        // Half of the keys have one hash code, so that they form a tree.
                        map.merge(i % 2 == 0 ? i * 37 : i << 32 | i, i, Long::sum);
                    }
                    map.computeIfAbsent(-1L, key -> null);
                    for (long key : map.keySet()) {
                        if (map.get(key) % 3 == 0) {
                            map.remove(key);
                        }
                    }
                    return map.size() + " " + map.values();
                });
        PROBES.put(
                "copy on write",
                zero -> {
                    List<Integer> list = new CopyOnWriteArrayList<>(List.of(3, zero, 2));
                    list.forEach(list::add);
                    list.sort(null);
                    return list.subList(1, 4);
                });
        PROBES.put("writer", zero -> List.of(written("UTF8"), written("latin1"), written("ascii")));
        PROBES.put(
                "radix",
                zero ->
                        Long.toString(77, zero + 1)
                                + Long.toString(Long.MIN_VALUE, zero + 36)
                                + Long.toUnsignedString(-1, zero + 99));
        PROBES.put("initialisers", zero -> Child.order());
        PROBES.put(
                "strict",
                zero ->
                        List.of(
                                StrictMath.exp(zero + 1),
                                StrictMath.pow(1.05, zero + 30),
                                StrictMath.cbrt(zero + 5),
                                StrictMath.hypot(zero + 0.1, 7)));
        PROBES.put(
                "currency",
                zero ->
                        Stream.of("lt", "BY", "JP", "AQ")
                                .map(
                                        country ->
                                                Optional.ofNullable(
                                                                Currency.getInstance(
                                                                        new Locale("", country)))
                                                        .map(
                                                                money ->
                                                                        money
                                                                                + " "
                                                                                + money
                                                                                        .getNumericCode()
                                                                                + " "
                                                                                + money
                                                                                        .getDefaultFractionDigits()))
                                .toList());
        PROBES.put("bad currency", zero -> Currency.getInstance("eur"));
        PROBES.put("locale", zero -> new Locale("EN", "us").equals(Locale.US));
        PROBES.put("port", zero -> URI.create("https://a.example").toURL().getDefaultPort());
        PROBES.put(
                "string buffer",
                zero -> {
                    StringBuffer text = new StringBuffer("abc");
                    text.setLength(1);
                    text.setLength(3);
                    return text.append((CharSequence) null).toString();
                });
        PROBES.put(
                "no character",
                zero ->
                        List.of(
                                "a\uffff".indexOf(zero - 1),
                                "a\uffff".lastIndexOf(zero - 1),
                                "aba".lastIndexOf('a', zero + 9),
                                "aba".lastIndexOf('a', zero - 1),
                                "a\ud83d\ude00".indexOf(zero + 0x1f600)));
        PROBES.put(
                "hashes of buffers",
                zero ->
                        List.of(
                                ByteBuffer.wrap(new byte[] {1, -2, 3}).position(1).hashCode(),
                                CharBuffer.wrap("abc").hashCode(),
                                DoubleBuffer.wrap(new double[] {1.5, -7}).hashCode(),
                                ByteBuffer.allocate(8).putShort((short) 1).toString(),
                                StandardCharsets.UTF_8 + " " + StandardCharsets.UTF_8.hashCode()));
        PROBES.put("builder's index", zero -> new StringBuilder("a").charAt(zero + 1));
        PROBES.put("builder's range", zero -> new StringBuilder("a").substring(zero + 2));
        PROBES.put("string's range", zero -> new String(new char[1], zero, 2));
        PROBES.put("package", zero -> Library.class.getPackage().getName());
        PROBES.put(
                "array's range",
                zero -> {
                    System.arraycopy(new String[1], 0, new Object[1], zero, 2);
                    return zero;
                });
        PROBES.put("annotation", zero -> Marked.class.getAnnotation(Mark.class).value());
        PROBES.put(
                "view in an accumulator",
                zero -> {
                    Map<String, Long> sums = new HashMap<>();
                    return Copies.of(Tuple2.of(sums, sums.keySet()), ValueWriter.Mode.ACCUMULATOR);
                });
        Resources.addTo(PROBES);
    }

    private Library() {}

    /** Writes whole and broken surrogate pairs, one half at a time. */
    private static byte[] written(String charset) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (Writer writer = new OutputStreamWriter(bytes, charset)) {
            for (char c : "\u00e9\ud83d\ude00\ud83da\ud83d\ud83d\ude00\ud83d".toCharArray()) {
                writer.write(c);
            }
        }
        return bytes.toByteArray();
    }

    private static Object seeded(Random random) throws InterruptedException {
        List<Double> reals = new ArrayList<>();
        for (int i = 0; i < 20; i++) {
            reals.add(random.nextGaussian());
            reals.add(StrictMath.log(Double.longBitsToDouble(random.nextLong() >>> i % 14)));
            reals.add(StrictMath.log(1 + Math.scalb(random.nextDouble() - 0.5, -2 * i)));
        }
        return List.of(
                Concurrency.run(random),
                Tally.run(random, true),
                reals,
                Timestamps.parseRandom(random));
    }

    /** Takes the name of a probe, or a seed. */
    static String probe(String name) {
        try {
            Object result =
                    PROBES.containsKey(name)
                            ? PROBES.get(name).map(name.isEmpty() ? 1 : 0)
                            : seeded(new Random(Long.parseLong(name)));
            return name + " " + Samples.show(result, true);
        } catch (Exception error) {
            return name + " throws " + error.getClass().getName();
        }
    }
}
