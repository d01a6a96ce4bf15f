package sdktest;

import millrace.api.Collector;
import millrace.api.FileSource;
import millrace.api.OpenContext;
import millrace.api.RichFlatMapFunction;
import millrace.api.StreamExecutionEnvironment;
import millrace.api.ValueState;
import millrace.api.ValueStateDescriptor;
import millrace.values.Tuple2;
import millrace.values.Tuple3;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.math.RoundingMode;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.time.temporal.ChronoUnit;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Small programs that keep a state for each user, as a pipeline and as a plain loop. */
final class Programs {
    enum Status {
        NEW,
        PAID,
        SHIPPED
    }

    record Event(
            String user,
            int code,
            BigDecimal price,
            Instant at,
            Status status,
            List<String> tags,
            String text) {}

    record Range(int low, int high) {}

    sealed interface Session permits Idle, Active {}

    record Idle() implements Session {}

    record Active(Instant since, int clicks) implements Session {}

    static final class Moments {
        long count;
        double mean;
        double squares;
    }

    /** The first state, and the step that changes a state in place or returns a new one. */
    record Program<S>(Supplier<S> first, BiFunction<S, Event, S> step) {
        @SuppressWarnings("unchecked")
        Object next(Object state, Event event) {
            return step.apply(state == null ? first.get() : (S) state, event);
        }
    }

    private static final ZoneId NEW_YORK = ZoneId.of("America/New_York");
    private static final Pattern WORD = Pattern.compile("\\p{L}+");
    static final Map<String, Program<?>> ALL = new LinkedHashMap<>();

    static {
        returning("count", 0, (n, e) -> n + 1);
        returning("overflowing hash", 17L, (h, e) -> h * 1_000_003 + e.text.hashCode());
        returning("money", BigDecimal.ZERO, (sum, e) -> sum.add(e.price));
        returning(
                "tax",
                BigDecimal.ZERO,
                (sum, e) ->
                        sum.add(
                                e.price
                                        .multiply(new BigDecimal("0.19"))
                                        .setScale(2, RoundingMode.HALF_EVEN)));
        returning("product", BigInteger.ONE, (all, e) -> all.multiply(BigInteger.valueOf(e.code)));
        returning("moving average", 0.0, (mean, e) -> 0.9 * mean + 0.1 * e.code);
        returning("float sum", 0f, (sum, e) -> sum + e.code / 7f);
        returning(
                "range",
                new Range(999, 0),
                (r, e) -> new Range(Math.min(r.low, e.code), Math.max(r.high, e.code)));
        returning("latest", Instant.EPOCH, (last, e) -> e.at.isAfter(last) ? e.at : last);
        returning(
                "waited",
                Duration.ZERO,
                (sum, e) -> sum.plus(Duration.between(e.at.truncatedTo(ChronoUnit.HOURS), e.at)));
        returning(
                "furthest status", Status.NEW, (s, e) -> e.status.compareTo(s) > 0 ? e.status : s);
        returning(
                "first error",
                Optional.<Event>empty().map(Event::code),
                (first, e) -> first.isPresent() || e.code < 500 ? first : Optional.of(e.code));
        returning("initials", "", (text, e) -> text + e.text.toUpperCase(Locale.ROOT).charAt(0));
        returning(
                "formatted",
                "",
                (text, e) ->
                        String.format(
                                Locale.ROOT,
                                "%05d %-8s %.2f %x",
                                e.code,
                                e.status,
                                e.code / 3.0,
                                e.code));
        returning(
                "local time",
                "",
                (text, e) ->
                        e.at.atZone(NEW_YORK)
                                .format(DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm xxx")));
        returning(
                "pair",
                Tuple2.of(0, 0L),
                (t, e) -> Tuple2.of(t.f0 + 1, t.f1 + e.at.getEpochSecond()));
        returning(
                "encoded",
                "",
                (text, e) ->
                        Base64.getEncoder()
                                .encodeToString(e.text.getBytes(StandardCharsets.UTF_8)));
        returning(
                "rounded",
                0L,
                (sum, e) -> sum + Math.round((300 - e.code) / 2.0) + Math.floorMod(-e.code, 7));
        Programs.<Session>returning(
                "session",
                new Idle(),
                (s, e) ->
                        e.code >= 500
                                ? new Idle()
                                : s instanceof Active a
                                        ? new Active(a.since, a.clicks + 1)
                                        : new Active(e.at, 1));
        changing(
                "counts by code",
                HashMap<Integer, Long>::new,
                (map, e) -> map.merge(e.code, 1L, Long::sum));
        changing(
                "by day",
                TreeMap<LocalDate, BigDecimal>::new,
                (map, e) ->
                        map.merge(e.at.atZone(NEW_YORK).toLocalDate(), e.price, BigDecimal::add));
        changing(
                "by status",
                LinkedHashMap<Status, List<Integer>>::new,
                (map, e) -> map.computeIfAbsent(e.status, s -> new ArrayList<>()).add(e.code));
        changing(
                "by range",
                HashMap<Range, Integer>::new,
                (map, e) -> map.merge(new Range(e.code / 100, e.tags.size()), 1, Integer::sum));
        changing("distinct tags", HashSet<String>::new, (set, e) -> set.addAll(e.tags));
        changing(
                "words",
                TreeSet<String>::new,
                (set, e) -> {
                    for (Matcher words = WORD.matcher(e.text); words.find(); ) {
                        set.add(words.group().toLowerCase(Locale.ROOT));
                    }
                });
        changing(
                "last three",
                ArrayDeque<Integer>::new,
                (queue, e) -> {
                    queue.addLast(e.code);
                    if (queue.size() > 3) {
                        queue.removeFirst();
                    }
                });
        changing(
                "top two",
                ArrayList<Event>::new,
                (top, e) -> {
                    top.add(e);
                    top.sort(
                            Comparator.comparing(Event::price).reversed().thenComparing(Event::at));
                    top.subList(Math.min(2, top.size()), top.size()).clear();
                });
        changing("histogram", () -> new int[6], (bins, e) -> bins[e.code / 100]++);
        changing(
                "bloom filter",
                () -> new byte[4],
                (bits, e) -> bits[e.code % 4] |= (byte) (1 << e.code % 8));
        changing(
                "grouped",
                TreeMap<Integer, String>::new,
                (map, e) ->
                        map.putAll(
                                e.tags.stream()
                                        .collect(
                                                Collectors.groupingBy(
                                                        String::length, Collectors.joining("+")))));
        changing(
                "variance",
                Moments::new,
                (m, e) -> {
                    double delta = e.code - m.mean;
                    m.mean += delta / ++m.count;
                    m.squares += delta * (e.code - m.mean);
                });
    }

    private Programs() {}

    private static <S> void returning(String name, S first, BiFunction<S, Event, S> step) {
        ALL.put(name, new Program<>(() -> first, step));
    }

    private static <S> void changing(String name, Supplier<S> first, BiConsumer<S, Event> step) {
        ALL.put(
                name,
                new Program<>(
                        first,
                        (state, event) -> {
                            step.accept(state, event);
                            return state;
                        }));
    }

    static String row(String program, String user, Object state) {
        Object shown =
                state instanceof Moments m
                        ? new double[] {m.count, m.mean, Math.sqrt(m.squares)}
                        : state;
        return program + " " + user + " " + Samples.show(shown, false);
    }

    static void describe(StreamExecutionEnvironment env) {
        Tests.write(
                Tests.read(env, FileSource.json(Event.class, "in"), "events")
                        .keyBy(Event::user)
                        .flatMap(new RunAll())
                        .map(row -> row(row.f0, row.f1, row.f2)),
                "states");
    }

    /** Emits each state after each event, and goes on changing it. */
    private static final class RunAll
            extends RichFlatMapFunction<Event, Tuple3<String, String, Object>> {
        private final Map<String, ValueState<Object>> states = new LinkedHashMap<>();

        @Override
        public void open(OpenContext context) {
            ALL.keySet()
                    .forEach(
                            name ->
                                    states.put(
                                            name,
                                            getRuntimeContext()
                                                    .getState(new ValueStateDescriptor<>(name))));
        }

        @Override
        public void flatMap(Event event, Collector<Tuple3<String, String, Object>> out) {
            states.forEach(
                    (name, state) -> {
                        Object next = ALL.get(name).next(state.value(), event);
                        state.update(next);
                        out.collect(Tuple3.of(name, event.user, next));
                    });
        }
    }
}
