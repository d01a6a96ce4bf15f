package millrace.api;

import java.util.Map;

/** A broadcast state as the records of the other stream see it. Its values are copies. */
public interface ReadOnlyBroadcastState<K, V> {
    V get(K key);

    boolean contains(K key);

    Iterable<Map.Entry<K, V>> immutableEntries();
}
