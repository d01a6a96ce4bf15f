package sdktest;

import millrace.values.Copies;
import millrace.values.ValueWriter;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;

/** An accumulator with all that once depended on when it was stored. */
final class Tally {
    private Map<Integer, long[]> counts;
    private Set<String> seen;
    private final Map<Integer, TreeSet<Integer>> groups = new HashMap<>(256);
    private final Map<Integer, Integer> wrapped = Collections.synchronizedMap(new HashMap<>());
    private final List<String> notes = new ArrayList<>();

    /** One of the arrays in {@link #counts}. */
    private long[] first;

    private transient int previous;
    private transient List<String> sameNotes = notes;
    private transient Pattern cache;

    static Tally create(int seed) {
        Tally tally = new Tally();
        tally.counts =
                switch (seed % 3) {
                    case 0 -> new HashMap<>();
                    case 1 -> new HashMap<>(seed % 200);
                    default -> new HashMap<>(2, 0.5f);
                };
        tally.seen = seed % 2 == 0 ? new HashSet<>() : new HashSet<>(seed % 100, 2);
        return tally;
    }

    Tally add(int n) {
        cache = cache == null ? Pattern.compile("7") : cache;
        switch (n % 11) {
            case 0 -> {
                counts.keySet().removeIf(key -> key % 2 == n % 2);
                seen.removeIf(text -> !cache.matcher(text).find());
            }
            case 1 -> counts.putAll(Map.of(n, new long[1]));
            case 2 -> groups.computeIfAbsent(n, key -> new TreeSet<>()).add(previous);
            case 3 -> sameNotes.add(first == null ? "" : counts.keySet() + " " + first[0]++);
            case 4 -> wrapped.put(n, previous);
            default -> {
                long[] count = counts.computeIfAbsent(n, key -> new long[1]);
                count[0] += previous;
                first = first == null ? count : first;
                seen.add("n" + n);
            }
        }
        previous = n;
        return this;
    }

    String result() {
        List<Long> sums = counts.values().stream().map(count -> count[0]).toList();
        return List.of(counts.keySet(), sums, seen, groups, wrapped, notes, previous).toString();
    }

    /** Adds random numbers, and if asked stores the accumulator at random. */
    static String run(Random random, boolean stores) {
        Tally tally = create(random.nextInt(1000));
        for (int step = random.nextInt(70); step > 0; step--) {
            if (random.nextInt(3) == 0 && stores) {
                tally = Copies.of(tally, ValueWriter.Mode.ACCUMULATOR);
            }
            tally.add(random.nextInt(1000));
        }
        return tally.result();
    }
}
