package millrace.api;

import millrace.values.ValueWriter;

import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** A map state or a broadcast state. */
final class StoredMap<K, V> extends StoredState implements BroadcastState<K, V> {
    private final Scope scope;

    StoredMap(String kind, StateDescriptor descriptor, Scope scope) {
        super(kind, descriptor, scope);
        this.scope = scope;
    }

    private List<?> find(K key) {
        return (List<?>) request("get", key(), text(key));
    }

    private static String text(Object key) {
        return ValueWriter.text(key, ValueWriter.Mode.KEY);
    }

    private void change(String operation, String... arguments) {
        if (kind.equals("broadcast") && !scope.cause.equals("broadcast")) {
            throw new IllegalStateException(
                    "only processBroadcastElement may change a broadcast state");
        }
        request(operation, key(), arguments);
    }

    @Override
    public V get(K key) {
        List<?> found = find(key);
        V value = found.isEmpty() ? null : Batch.item(found, 0);
        noteCopy(key, value);
        return value;
    }

    private void noteCopy(Object key, Object value) {
        if (watch.takesCopies()) {
            watch.noteCopy(this, text(key), value);
        }
    }

    @Override
    public boolean contains(K key) {
        return !find(key).isEmpty();
    }

    @Override
    public void put(K key, V value) {
        String mapKey = text(key);
        change("put", mapKey, json(value));
        watch.noteWrite(this, mapKey);
        watch.noteCopy(this, mapKey, value);
    }

    @Override
    public void remove(K key) {
        String mapKey = text(key);
        change("remove", mapKey);
        watch.noteWrite(this, mapKey);
    }

    @Override
    public void clear() {
        change("clear");
        watch.noteWrite(this, null);
    }

    @Override
    public boolean isEmpty() {
        return request("isEmpty", key()).equals(true);
    }

    @Override
    public Iterable<Map.Entry<K, V>> entries() {
        return view(Entry::new);
    }

    @Override
    public Iterable<Map.Entry<K, V>> immutableEntries() {
        return entries();
    }

    @Override
    public Iterable<K> keys() {
        return view(pair -> Batch.item(pair, 0));
    }

    @Override
    public Iterable<V> values() {
        return view(pair -> Batch.item(pair, 1));
    }

    private <T> Iterable<T> view(Function<List<?>, T> part) {
        return () ->
                new Iterator<T>() {
                    private final Iterator<?> pairs =
                            ((List<?>) request("entries", key())).iterator();
                    private List<?> last;

                    @Override
                    public boolean hasNext() {
                        return pairs.hasNext();
                    }

                    @Override
                    public T next() {
                        last = (List<?>) pairs.next();
                        noteCopy(last.get(0), last.get(1));
                        return part.apply(last);
                    }

                    @Override
                    public void remove() {
                        if (last == null) {
                            throw new IllegalStateException("call next() before remove()");
                        }
                        StoredMap.this.remove(Batch.item(last, 0));
                        last = null;
                    }
                };
    }

    @SuppressWarnings("serial")
    private final class Entry extends java.util.AbstractMap.SimpleEntry<K, V> {
        Entry(List<?> pair) {
            super(Batch.<K>item(pair, 0), Batch.<V>item(pair, 1));
        }

        @Override
        public V setValue(V value) {
            put(getKey(), value);
            return super.setValue(value);
        }
    }
}
