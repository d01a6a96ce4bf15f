package millrace.wasm;

/** What the JDK's concurrent collections need when no other thread can interfere. */
public final class OneThread {
    private static final String MAP = "java.util.concurrent.ConcurrentHashMap";
    private static final String UNSAFE = "jdk.internal.misc.Unsafe";

    private static int height = 1;

    private OneThread() {}

    @StandsIn(MAP)
    public static Object tabAt(Object table, int index) {
        return ((Object[]) table)[index];
    }

    @StandsIn(MAP)
    public static void setTabAt(Object table, int index, Object node) {
        ((Object[]) table)[index] = node;
    }

    @StandsIn(MAP)
    public static boolean casTabAt(Object table, int index, Object expected, Object node) {
        setTabAt(table, index, node);
        return true;
    }

    @StandsIn(MAP)
    public static Class<?> comparableClassFor(Object key) {
        return Internals.comparableClassFor(key);
    }

    /** A skip list draws the heights of its nodes from this. They change no result. */
    @StandsIn("java.util.concurrent.ThreadLocalRandom")
    public static int nextSecondarySeed() {
        height ^= height << 13;
        height ^= height >>> 17;
        height ^= height << 5;
        return height;
    }

    /** The compiler calls these two to drop the other arguments of a compare-and-set. */
    public static int newValue(long place, int expected, int value) {
        return value;
    }

    public static long newValue(long place, long expected, long value) {
        return value;
    }

    /** This and all that follow serve locks and contention, so they have nothing to do. */
    @StandsIn(UNSAFE)
    public static boolean compareAndSetInt(
            Object unsafe, Object owner, long place, int expected, int value) {
        return true;
    }

    @StandsIn(UNSAFE)
    public static int getAndAddInt(Object unsafe, Object owner, long place, int more) {
        return 0;
    }

    @StandsIn(MAP)
    public static void fullAddCount(Object map, long more, boolean wasUncontended) {}

    @StandsIn(MAP + "$TreeBin")
    public static void contendedLock(Object bin) {}

    @StandsIn("java.util.concurrent.ThreadLocalRandom")
    public static int getProbe() {
        return 0;
    }

    @StandsIn(UNSAFE)
    public static void storeFence(Object unsafe) {}

    @StandsIn(UNSAFE)
    public static long objectFieldOffset(Object unsafe, Object type, Object name) {
        return 0;
    }

    @StandsIn("java.util.concurrent.locks.LockSupport")
    public static void unpark(Object thread) {}

    @StandsIn("java.lang.Thread")
    public static void onSpinWait() {}

    @StandsIn("java.lang.Thread")
    public static void yield() {}

    @StandsIn("java.util.concurrent.CopyOnWriteArrayList")
    public static void resetLock(Object list) {}
}
