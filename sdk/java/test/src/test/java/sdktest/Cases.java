package sdktest;

import static org.junit.jupiter.api.Assertions.assertTrue;

import millrace.testing.TestRun;
import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import java.io.IOException;
import java.math.BigDecimal;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Collects parts of the application for one run, with their inputs and the rows that they must
 * give.
 */
final class Cases {
    static final long SEED = Long.parseLong(System.getenv().getOrDefault("MILLRACE_SEED", "1"));
    private static final int SCALE = System.getenv("MILLRACE_ACCEPTANCE") == null ? 1 : 20;

    final TestRun run;
    private final Map<String, List<String>> expected = new TreeMap<>();

    Cases(String... parts) throws IOException {
        run =
                TestRun.of(
                        Tests::main,
                        Stream.of(parts)
                                .map(part -> part.startsWith("--") ? part : "--case=" + part)
                                .toArray(String[]::new));
        for (String part : parts) {
            switch (part) {
                case "application", "operators" -> vector(part);
                case "--lookups" -> lookups();
                case "programs" -> programs();
                case "values" -> values();
                case "library" -> library();
                case "trials" -> trials();
                case "sharing" -> {
                    run.text("letters", List.of("a", "a", "b", "b", "b", "a"));
                    expected.put("reused", List.of("a1", "a2", "a3", "b1", "b2", "b3"));
                    List<Integer> numbers = new Random(SEED).ints(60, 0, 1000).boxed().toList();
                    Tally tally = Tally.create(1);
                    numbers.forEach(tally::add);
                    run.text("tallied", numbers.stream().map(String::valueOf).toList());
                    expected.put("tally", List.of(tally.result()));
                }
                default -> {}
            }
        }
    }

    /**
     * Runs the application, compares the sorted rows, and returns them with those of further sinks.
     */
    Map<String, List<String>> check(String... more) {
        Map<String, List<String>> rows =
                run.run(Stream.concat(expected.keySet().stream(), Stream.of(more)).toList());
        List<String> differences = new ArrayList<>();
        expected.forEach(
                (sink, wanted) -> {
                    List<String> unexpected = new ArrayList<>(rows.get(sink));
                    if (sink.equals("records")) {
                        unexpected.replaceAll(Cases::written);
                    }
                    wanted.stream()
                            .filter(row -> !unexpected.remove(row))
                            .toList()
                            .forEach(row -> differences.add(sink + " lacks " + row));
                    unexpected.forEach(row -> differences.add(sink + " has " + row));
                });
        assertTrue(
                differences.isEmpty(),
                () -> "MILLRACE_SEED=" + SEED + "\n" + String.join("\n", differences));
        return rows;
    }

    /** Returns the fields of a Kafka record that its sink writes, sorted. */
    private static String written(String row) {
        Map<Object, Object> fields = new TreeMap<>((Map<?, ?>) ValueReader.read(row));
        fields.keySet().retainAll(List.of("key", "value", "headers"));
        return ValueWriter.text(fields, ValueWriter.Mode.PLAIN);
    }

    @SuppressWarnings("unchecked")
    private static <T> T part(String vector, String name) throws IOException {
        return (T)
                ((Map<?, ?>)
                                ValueReader.read(
                                        Files.readString(
                                                Path.of("../../vectors", vector + ".json"))))
                        .get(name);
    }

    @SuppressWarnings("unchecked")
    private void vector(String name) throws IOException {
        Map<String, Map<String, List<?>>> inputs = part(name, "inputs");
        inputs.forEach(
                (source, input) ->
                        input.forEach(
                                (format, records) -> {
                                    switch (format) {
                                        case "text" -> run.text(source, (List<String>) records);
                                        case "kafka" ->
                                                run.kafka(source, (List<Map<String, ?>>) records);
                                        case "bytes" ->
                                                run.bytes(
                                                        source,
                                                        records.stream()
                                                                .map(
                                                                        text ->
                                                                                Base64.getDecoder()
                                                                                        .decode(
                                                                                                (String)
                                                                                                        text))
                                                                .toList());
                                        default -> run.json(source, records);
                                    }
                                }));
        expected.putAll(part(name, "rows"));
    }

    private void lookups() throws IOException {
        Map<String, Map<String, List<?>>> lookups = part("operators", "lookups");
        lookups.get("looked")
                .forEach(
                        (item, answer) ->
                                run.answer(
                                        "looked",
                                        item,
                                        ((Long) answer.get(0)).intValue(),
                                        (String) answer.get(1)));
        expected.put("looked", part("operators", "looked"));
    }

    private void programs() {
        Random random = new Random(SEED);
        List<String> words = List.of("tea", "Jam", "r\u00f6sti", "\u0416\u0443\u043a", "42", "a-b");
        Supplier<String> word = () -> words.get(random.nextInt(words.size()));
        List<Programs.Event> events =
                Stream.generate(
                                () ->
                                        new Programs.Event(
                                                "user" + random.nextInt(3 * SCALE),
                                                100 + random.nextInt(500),
                                                BigDecimal.valueOf(random.nextInt(100_000), 2),
                                                Instant.ofEpochMilli(
                                                        1_700_000_000_000L
                                                                + random.nextLong(20_000_000_000L)),
                                                Programs.Status.values()[random.nextInt(3)],
                                                Stream.generate(word)
                                                        .limit(random.nextInt(3))
                                                        .toList(),
                                                word.get() + " " + word.get()))
                        .limit(30L * SCALE)
                        .toList();
        List<String> rows = new ArrayList<>();
        Map<String, Object> states = new HashMap<>();
        for (Programs.Event event : events) {
            Programs.ALL.forEach(
                    (name, program) ->
                            rows.add(
                                    Programs.row(
                                            name,
                                            event.user(),
                                            states.compute(
                                                    name + event.user(),
                                                    (key, state) -> program.next(state, event)))));
        }
        run.json("events", events);
        expected.put("states", rows);
    }

    private void values() {
        List<String> seeds = new Random(SEED).longs(200L * SCALE).mapToObj(Long::toString).toList();
        run.text("seeds", seeds);
        expected.put(
                "samples",
                seeds.stream()
                        .map(
                                seed -> {
                                    Object value = Samples.of(Long.parseLong(seed));
                                    return Samples.row(seed, value, value, value, value, value);
                                })
                        .toList());
    }

    private void trials() {
        List<String> lines =
                Trials.ALL.keySet().stream()
                        .flatMap(
                                name ->
                                        new Random(SEED)
                                                .longs(100L * SCALE)
                                                .mapToObj(seed -> name + " " + seed))
                        .toList();
        run.text("trials", lines);
        expected.put("tried", lines.stream().map(Trials::run).toList());
    }

    private void library() {
        List<String> probes = new ArrayList<>(Library.PROBES.keySet());
        new Random(SEED).longs(30L * SCALE).mapToObj(Long::toString).forEach(probes::add);
        run.text("probes", probes);
        expected.put("probed", probes.stream().map(Library::probe).toList());
    }
}
