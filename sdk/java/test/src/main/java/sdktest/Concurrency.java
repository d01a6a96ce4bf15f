package sdktest;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Queue;
import java.util.Random;
import java.util.WeakHashMap;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.concurrent.LinkedBlockingDeque;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.PriorityBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.concurrent.atomic.LongAdder;
import java.util.concurrent.locks.ReentrantLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;

/** Seeded random uses of java.util.concurrent, which have to give the JVM's results. */
final class Concurrency {
    private Concurrency() {}

    static Object run(Random random) throws InterruptedException {
        return List.of(collections(random), maps(random), atomics(random), locks(random))
                .toString();
    }

    private static Object collections(Random random) throws InterruptedException {
        ConcurrentLinkedDeque<Integer> deque = new ConcurrentLinkedDeque<>();
        BlockingQueue<Integer> bounded = new ArrayBlockingQueue<>(5);
        List<Collection<Integer>> all =
                List.of(
                        deque,
                        bounded,
                        new ConcurrentLinkedQueue<>(),
                        new LinkedBlockingQueue<>(7),
                        new LinkedBlockingDeque<>(),
                        new PriorityBlockingQueue<>(2),
                        new ConcurrentSkipListSet<>(),
                        new CopyOnWriteArraySet<>(),
                        ConcurrentHashMap.newKeySet());
        List<Object> seen = new ArrayList<>();
        for (int step = 0; step < 60; step++) {
            int n = random.nextInt(40);
            int choice = random.nextInt(10);
            for (Collection<Integer> items : all) {
                if (choice == 0) {
                    items.removeIf(item -> item % 7 == n % 7);
                } else if (choice == 1) {
                    items.remove(n);
                } else if (!(items instanceof Queue<Integer> queue)) {
                    items.add(n);
                } else if (choice == 2) {
                    seen.add(queue.poll());
                } else {
                    queue.offer(n);
                }
            }
        }
        deque.addFirst(deque.isEmpty() ? 0 : deque.pollLast());
        bounded.drainTo(seen);
        seen.add(bounded.poll(1, TimeUnit.NANOSECONDS));
        bounded.put(1);
        return List.of(all, seen, bounded.take());
    }

    private static Object maps(Random random) {
        ConcurrentSkipListMap<Object, Object> sorted = new ConcurrentSkipListMap<>();
        List<Map<Object, Object>> all =
                List.of(sorted, new ConcurrentHashMap<>(), new WeakHashMap<>(), new Properties());
        for (int step = 0; step < 80; step++) {
            // Small boxes are never collected, so the weak map keeps them.
            int n = random.nextInt(100);
            switch (random.nextInt(5)) {
                case 0 -> all.forEach(map -> map.remove(n));
                case 1 -> all.forEach(map -> map.computeIfAbsent(n, key -> -n));
                default -> all.forEach(map -> map.merge(n, 1, (a, b) -> (int) a + 1));
            }
        }
        return List.of(
                all.stream().map(map -> new ArrayList<>(map.entrySet())).toList(),
                sorted.headMap(50).descendingMap(),
                sorted.size());
    }

    private static Object atomics(Random random) {
        AtomicIntegerArray ints = new AtomicIntegerArray(3);
        AtomicLongArray longs = new AtomicLongArray(3);
        AtomicReferenceArray<Boolean> flags = new AtomicReferenceArray<>(3);
        LongAdder sum = new LongAdder();
        for (int step = 0; step < 20; step++) {
            int at = random.nextInt(3);
            sum.add(ints.addAndGet(at, random.nextInt(2)));
            sum.add(longs.compareAndExchange(at, random.nextInt(2), random.nextInt(3)));
            sum.add(ints.compareAndSet(at, 2, 0) ? longs.getAndSet(at, 1) : 100);
            flags.compareAndSet(at, null, random.nextBoolean());
        }
        return List.of(ints, longs, flags, sum.sumThenReset(), sum);
    }

    private static Object locks(Random random) throws InterruptedException {
        ReentrantLock lock = new ReentrantLock();
        ReentrantReadWriteLock both = new ReentrantReadWriteLock();
        Semaphore permits = new Semaphore(random.nextInt(3));
        lock.lock();
        lock.lock();
        lock.unlock();
        if (random.nextBoolean()) {
            both.readLock().lock();
        }
        return List.of(
                lock.getHoldCount(),
                both.writeLock().tryLock(),
                permits.tryAcquire(),
                permits.tryAcquire(1, TimeUnit.NANOSECONDS));
    }
}
