package millrace.api;

import millrace.values.ValueReader;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;

/** A value state. It asks the host once for each key of a call, and writes at the call's end. */
final class StoredValue<T> extends StoredState implements ValueState<T> {
    private static final String NULL = "null";

    /** The JSON of the values by their keys, of which a call has at most as many as records. */
    private final Map<String, String> known = new HashMap<>();

    private final Set<String> changed = new HashSet<>();

    StoredValue(StateDescriptor descriptor, Scope scope) {
        super("value", descriptor, scope);
    }

    @Override
    public T value() {
        String json =
                known.computeIfAbsent(
                        key(),
                        key -> {
                            String found = request("get", key, NULL);
                            return found.equals("[]")
                                    ? NULL
                                    : found.substring(1, found.length() - 1);
                        });
        return Batch.cast(ValueReader.read(json));
    }

    @Override
    public void update(T value) {
        known.put(key(), json(value));
        changed.add(key());
    }

    @Override
    public void clear() {
        update(null);
    }

    @Override
    void flush() {
        for (String key : changed) {
            String json = known.get(key);
            if (json.equals(NULL)) {
                request("remove", key, NULL);
            } else {
                request("put", key, NULL, json);
            }
        }
        changed.clear();
        known.clear();
    }
}
