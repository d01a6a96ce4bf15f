package millrace.wasm;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.random.RandomGenerator;

/**
 * Random numbers that differ by subtask and attempt. The host's are constant while the builder
 * runs, so generators that were made by then get a new seed before the first record.
 */
public final class Randomness {
    private static List<Random> ofBuilder = new ArrayList<>();

    private Randomness() {}

    /**
     * The compiler makes this set the generator's field, since a subclass may refuse {@code
     * setSeed}.
     */
    private static native void reseed(Random random, long seed);

    /** The compiler makes {@code new Random()} call this. */
    public static void track(Random random) {
        if (ofBuilder != null) {
            ofBuilder.add(random);
        }
    }

    static void leaveBuilder() {
        if (ofBuilder != null) {
            for (Random random : ofBuilder) {
                reseed(random, Wasi.randomLong() >>> 16);
            }
            ofBuilder = null;
        }
    }

    /**
     * The algorithm that {@link Random#nextInt(int)} specifies, so that a seed gives the numbers of
     * the JVM.
     */
    @Replaces("java.util.random.RandomGenerator")
    public static int nextInt(RandomGenerator random, int bound) {
        if (bound <= 0) {
            throw new IllegalArgumentException("bound must be positive");
        }
        long draws = 1L << 31;
        long drawn = random.nextInt() >>> 1;
        if (Integer.bitCount(bound) == 1) {
            return (int) (drawn * bound / draws);
        }
        while (drawn >= draws - draws % bound) {
            drawn = random.nextInt() >>> 1;
        }
        return (int) (drawn % bound);
    }

    @Replaces("java.util.random.RandomGenerator")
    public static boolean nextBoolean(RandomGenerator random) {
        return random.nextInt() < 0;
    }

    /** {@code new Random()} takes its seed from this. */
    @Replaces("java.lang.Math")
    public static double random() {
        return (Wasi.randomLong() >>> 11) * 0x1p-53;
    }
}
