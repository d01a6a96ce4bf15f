package sdktest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import millrace.api.Application;
import millrace.api.FileSource;
import millrace.api.KeyedStream;
import millrace.api.OpenContext;
import millrace.api.RichMapFunction;
import millrace.api.StreamExecutionEnvironment;
import millrace.api.Types;
import millrace.api.ValueStateDescriptor;
import millrace.values.Tuple2;
import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

import java.lang.reflect.RecordComponent;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Lets the check of one version of a job read what another version has stored. */
class StateCheckTest {
    private static final long SEED =
            Long.parseLong(System.getenv().getOrDefault("MILLRACE_SEED", "1"));
    private static final int ROUNDS = System.getenv("MILLRACE_ACCEPTANCE") == null ? 90 : 1800;

    /** Types of which none can hold the value of another, each with a value that is not zero. */
    private static final List<List<String>> TYPES =
            List.of(
                    List.of("long", "7"),
                    List.of("double", "7.5"),
                    List.of("float", "7.1f"),
                    List.of("boolean", "true"),
                    List.of("String", "\"7\""),
                    List.of("java.math.BigDecimal", "java.math.BigDecimal.TEN"),
                    List.of("java.time.Instant", "java.time.Instant.EPOCH"),
                    List.of("java.util.List<String>", "java.util.List.of(\"7\")"),
                    List.of("java.util.List<Long>", "java.util.List.of(7L)"),
                    List.of("java.util.Set<Long>", "java.util.Set.of(7L)"),
                    List.of("java.util.Map<String, Long>", "java.util.Map.of(\"a\", 7L)"),
                    List.of("java.util.Map<String, Integer>", "java.util.Map.of(\"a\", 7)"),
                    List.of("java.util.Optional<Colour>", "java.util.Optional.of(Colour.RED)"),
                    List.of("Colour", "Colour.RED"),
                    List.of("Inner", "new Inner(7)"));

    private enum Change {
        NONE,
        ADD_FIELD,
        REMOVE_FIELD,
        RENAME_FIELD,
        CHANGE_TYPE,
        RENAME_CLASS
    }

    record Total(String user, long cents) {}

    record Balance(String user, long cents) {}

    /**
     * Returns the two versions of a record, {@code Old} and {@code New} with the round's number.
     */
    private static String versions(int round, Change change, Random random) {
        List<List<String>> types = new ArrayList<>(TYPES);
        Collections.shuffle(types, random);
        int count = 2 + random.nextInt(3);
        List<String> before =
                IntStream.range(0, count).mapToObj(i -> types.get(i).get(0) + " f" + i).toList();
        List<String> after = new ArrayList<>(before);
        int at = random.nextInt(count);
        switch (change) {
            case ADD_FIELD -> after.add(at, types.get(count).get(0) + " added");
            case REMOVE_FIELD -> after.remove(at);
            case RENAME_FIELD -> after.set(at, after.get(at) + "x");
            case CHANGE_TYPE -> after.set(at, types.get(count).get(0) + " f" + at);
            default -> Collections.shuffle(after, random);
        }
        String values =
                types.stream()
                        .limit(count)
                        .map(type -> type.get(1))
                        .collect(Collectors.joining(", "));
        return "public record Old%d(%s) { public static final Object SAMPLE = new Old%1$d(%s); }\n"
                        .formatted(round, String.join(", ", before), values)
                + "public record New%d(%s) {}\n".formatted(round, String.join(", ", after));
    }

    @Test
    void aChangedClassKeepsItsValuesOrIsRefused(@TempDir Path folder) throws Exception {
        Random random = new Random(SEED);
        StringBuilder source =
                new StringBuilder(
                        "public class Versions { public enum Colour { RED } public record"
                                + " Inner(long n) {}\n");
        for (int round = 0; round < ROUNDS; round++) {
            source.append(versions(round, Change.values()[round % Change.values().length], random));
        }
        Path file = Files.writeString(folder.resolve("Versions.java"), source + "}");
        Described job = job(new ValueStateDescriptor<>("totals"));
        try (Compiled versions = new Compiled(folder, List.of(file))) {
            for (int round = 0; round < ROUNDS; round++) {
                Change change = Change.values()[round % Change.values().length];
                Object old = versions.named("Versions$Old" + round).getField("SAMPLE").get(null);
                Object stored =
                        List.of(old, List.of(old), Tuple2.of("a", old), Map.of("a", old))
                                .get(random.nextInt(4));
                UnaryOperator<String> renamed =
                        text ->
                                text.replace(
                                        "$Old", change == Change.RENAME_CLASS ? "$Gone" : "$New");
                String place = change + " of " + old + ", MILLRACE_SEED=" + SEED;
                boolean fits = change.compareTo(Change.REMOVE_FIELD) <= 0;
                String value = renamed.apply(ValueWriter.text(stored, ValueWriter.Mode.VALUE));
                assertEquals(fits, answer(job, "entryValues", value).equals("null"), place);
                if (fits) {
                    checkKept(
                            old,
                            ValueReader.read(
                                    renamed.apply(ValueWriter.text(old, ValueWriter.Mode.VALUE))),
                            place);
                }
                String key = renamed.apply(ValueWriter.text(old, ValueWriter.Mode.KEY));
                boolean isSameKey =
                        sorted(answer(job, "keys", key)).equals(sorted("[" + key + "]"));
                assertEquals(
                        fits && change != Change.REMOVE_FIELD, isSameKey, "as a key: " + place);
            }
        }
    }

    /** The core sorts the fields of a key. */
    private static String sorted(String json) {
        return Arrays.toString(json.chars().sorted().toArray());
    }

    private static void checkKept(Object old, Object now, String place)
            throws ReflectiveOperationException {
        for (RecordComponent field : now.getClass().getRecordComponents()) {
            if (!field.getName().equals("added")) {
                assertEquals(
                        old.getClass().getMethod(field.getName()).invoke(old),
                        field.getAccessor().invoke(now),
                        place);
            }
        }
    }

    @Test
    void aValueOfAnotherTypeThanItsDescriptorsIsRefused() throws Exception {
        String total = ValueWriter.text(new Total("ann", 5), ValueWriter.Mode.VALUE);
        assertEquals(
                "null",
                answer(
                        job(new ValueStateDescriptor<>("totals", Total.class)),
                        "entryValues",
                        total));
        assertEquals(
                "a stored value is a sdktest.StateCheckTest$Total, but its type is now"
                    + " sdktest.StateCheckTest$Balance: keep the type, or start a state under a new"
                    + " name",
                answer(
                        job(new ValueStateDescriptor<>("totals", Balance.class)),
                        "entryValues",
                        total));
        assertEquals(
                "null",
                answer(job(new ValueStateDescriptor<>("totals", long.class)), "entryValues", "5"));
        assertTrue(
                answer(job(new ValueStateDescriptor<>("totals", Integer.class)), "entryValues", "5")
                        .contains("is a java.lang.Long"));
        Described lists = job(new ValueStateDescriptor<>("totals", Types.LIST(Types.STRING)));
        assertTrue(answer(lists, "entryValues", "[\"a\",5]").contains("is now java.lang.String"));
    }

    @Test
    void theRecordsOfAStreamWithAKnownTypeAreChecked() throws Exception {
        String total = ValueWriter.text(new Total("ann", 5), ValueWriter.Mode.VALUE);
        Function<StreamExecutionEnvironment, KeyedStream<Balance, String>> keyed =
                env ->
                        Tests.read(env, FileSource.json(Balance.class, "in"), "in")
                                .filter(balance -> true)
                                .keyBy(Balance::user);
        Described running = new Described(env -> keyed.apply(env).sum("cents"));
        Described windowed = new Described(env -> keyed.apply(env).countWindow(5).sum("cents"));
        for (String refusal :
                List.of(
                        answer(running, "state", total),
                        answer(windowed, "state", "[" + total + "]"),
                        answer(windowed, "records", total))) {
            assertTrue(refusal.contains("its type is now sdktest.StateCheckTest$Balance"), refusal);
        }
        assertEquals(
                "null", answer(windowed, "state", "[" + total.replace("Total", "Balance") + "]"));
        assertEquals("[null]", answer(windowed, "keys", "null"));
        Described sums =
                new Described(
                        env ->
                                Tests.lines(env, "in")
                                        .map(word -> Tuple2.of(word, 1L))
                                        .returns(Types.TUPLE(Types.STRING, Types.LONG))
                                        .keyBy(pair -> pair.f0)
                                        .sum(1));
        assertTrue(
                answer(sums, "state", ValueWriter.text(Tuple2.of("a", 1), ValueWriter.Mode.VALUE))
                        .contains("is a java.lang.Integer"));
    }

    private static Described job(ValueStateDescriptor<?> descriptor) throws Application.Failure {
        RichMapFunction<String, String> function =
                new RichMapFunction<>() {
                    @Override
                    public void open(OpenContext context) {
                        getRuntimeContext().getState(descriptor);
                    }

                    @Override
                    public String map(String line) {
                        throw new AssertionError("the check has called a function");
                    }
                };
        return new Described(env -> Tests.lines(env, "in").keyBy(line -> line).map(function));
    }

    /** Returns the answer of the last step's check, or its refusal. */
    private static String answer(Described job, String part, String item) {
        try {
            return job.call(
                    "{\"part\":\"%s\",\"name\":\"totals\",\"items\":[%s]}".formatted(part, item),
                    "steps",
                    -1,
                    "check");
        } catch (Application.Failure refusal) {
            assertFalse(refusal.getMessage().contains("\n"), refusal.getMessage());
            return refusal.getMessage();
        }
    }
}
