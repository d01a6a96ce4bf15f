package millrace.wasm;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.AbstractQueuedLongSynchronizer;
import java.util.concurrent.locks.AbstractQueuedSynchronizer;
import java.util.concurrent.locks.Condition;

/**
 * The JDK's locks with one thread. Nobody can end a wait, so one with a limit is over at once, and
 * one without fails.
 */
public final class Locks {
    private static final String LOCK = "java.util.concurrent.locks.AbstractQueuedSynchronizer";
    private static final String CONDITION = LOCK + "$ConditionObject";

    /** Newer JDKs build the lock for readers and writers on this. */
    private static final String WIDE = "java.util.concurrent.locks.AbstractQueuedLongSynchronizer";

    private Locks() {}

    @FieldOf(LOCK)
    private static native int state(AbstractQueuedSynchronizer lock);

    @FieldOf(LOCK)
    private static native void state(AbstractQueuedSynchronizer lock, int state);

    @Replaces(LOCK)
    public static boolean compareAndSetState(
            AbstractQueuedSynchronizer lock, int expected, int value) {
        boolean isExpected = state(lock) == expected;
        if (isExpected) {
            state(lock, value);
        }
        return isExpected;
    }

    /** The JDK calls this when it has not got the lock. */
    @StandsIn(LOCK)
    public static int acquire(
            Object lock,
            Object node,
            int amount,
            boolean isShared,
            boolean isInterruptible,
            boolean hasLimit,
            long end) {
        if (!hasLimit) {
            throw endless();
        }
        return 0;
    }

    @FieldOf(WIDE)
    private static native long state(AbstractQueuedLongSynchronizer lock);

    @FieldOf(WIDE)
    private static native void state(AbstractQueuedLongSynchronizer lock, long state);

    @Replaces(WIDE)
    public static boolean compareAndSetState(
            AbstractQueuedLongSynchronizer lock, long expected, long value) {
        boolean isExpected = state(lock) == expected;
        if (isExpected) {
            state(lock, value);
        }
        return isExpected;
    }

    @StandsIn(WIDE)
    public static int acquire(
            Object lock,
            Object node,
            long amount,
            boolean isShared,
            boolean isInterruptible,
            boolean hasLimit,
            long end) {
        return acquire(lock, node, 0, isShared, isInterruptible, hasLimit, end);
    }

    @Replaces(CONDITION)
    public static void await(Condition condition) {
        throw endless();
    }

    @Replaces(CONDITION)
    public static void awaitUninterruptibly(Condition condition) {
        throw endless();
    }

    @Replaces(CONDITION)
    public static long awaitNanos(Condition condition, long nanos) {
        return 0;
    }

    @Replaces(CONDITION)
    public static boolean await(Condition condition, long time, TimeUnit unit) {
        return false;
    }

    @StandsIn("java.util.concurrent.locks.LockSupport")
    public static long getThreadId(Object thread) {
        return 1;
    }

    private static IllegalStateException endless() {
        return new IllegalStateException(
                "this would wait for another thread, but WebAssembly has only one: use a method"
                        + " that does not wait, such as poll() or offer()");
    }
}
