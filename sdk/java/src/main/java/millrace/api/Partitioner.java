package millrace.api;

/** Chooses the subtask of the next operator for a key. */
@FunctionalInterface
public interface Partitioner<K> {
    /** Returns a number from 0 to {@code numPartitions - 1}. */
    int partition(K key, int numPartitions);
}
