package millrace.api;

import java.util.Iterator;
import java.util.Map;

/** A map for each key, whose entries are read and written one by one. Its values are copies. */
public interface MapState<K, V> {
    V get(K key);

    void put(K key, V value);

    default void putAll(Map<K, V> map) {
        map.forEach(this::put);
    }

    void remove(K key);

    boolean contains(K key);

    /**
     * Returns the entries, ordered by the JSON of their keys. {@code setValue} and {@code remove}
     * change the state.
     */
    Iterable<Map.Entry<K, V>> entries();

    default Iterator<Map.Entry<K, V>> iterator() {
        return entries().iterator();
    }

    Iterable<K> keys();

    Iterable<V> values();

    boolean isEmpty();

    void clear();
}
