package millrace.wasm;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Random numbers that differ by subtask and attempt. The host's are constant while the builder
 * runs, so generators that were made by then get a new seed before the first record.
 */
public final class Randomness {
    private static List<Random> ofBuilder = new ArrayList<>();

    private Randomness() {}

    /** A subclass may refuse {@code setSeed}. */
    @FieldOf("java.util.Random")
    private static native void seed(Random random, AtomicLong seed);

    /** The compiler makes {@code new Random()} call this. */
    public static void track(Random random) {
        if (ofBuilder != null) {
            ofBuilder.add(random);
        }
    }

    static void leaveBuilder() {
        if (ofBuilder != null) {
            for (Random random : ofBuilder) {
                seed(random, new AtomicLong(Wasi.randomLong() >>> 16));
            }
            ofBuilder = null;
        }
    }

    /** {@code new Random()} takes its seed from this. */
    @StandsIn("java.util.Random")
    public static long seedUniquifier() {
        return Wasi.randomLong();
    }

    @StandsIn("jdk.internal.util.random.RandomSupport")
    public static long initialSeed() {
        return Wasi.randomLong();
    }

    @StandsIn("jdk.internal.util.random.RandomSupport")
    public static boolean secureRandomSeedRequested() {
        return false;
    }

    /** Random asks for the place of its seed, which only deserialisation needs. */
    @StandsIn("java.lang.Class")
    public static Object getDeclaredField(Class<?> type, String name) {
        return null;
    }

    @StandsIn("jdk.internal.misc.Unsafe")
    public static long objectFieldOffset(Object unsafe, Object field) {
        return 0;
    }

    @Replaces("java.lang.Math")
    public static double random() {
        return (Wasi.randomLong() >>> 11) * 0x1p-53;
    }
}
