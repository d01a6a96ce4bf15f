package millrace.api;

import millrace.values.Text;
import millrace.values.ValueReader;
import millrace.values.ValueWriter;

/** A named state, which the host holds ({@code sdk/services/src/states.rs}). */
class StoredState {
    final String kind;
    final StateDescriptor descriptor;
    final StateWatch watch;
    private final Long ttlMs;
    private final Scope scope;

    /** Identifies the state in requests. */
    String handle;

    StoredState(String kind, StateDescriptor descriptor, Scope scope) {
        this.kind = kind;
        this.descriptor = descriptor;
        this.ttlMs = descriptor.ttlMs;
        this.scope = scope;
        watch = scope.watch;
    }

    /** Returns the state for the plan. */
    final Object described(String name) {
        return Plan.fields("name", name, "kind", kind, "ttlMs", ttlMs);
    }

    final void use(Object handle) {
        this.handle = ValueWriter.text(handle, ValueWriter.Mode.PLAIN);
    }

    /** Returns the current key. */
    final KeyEntry entry() {
        if (handle == null || scope.key == null) {
            throw new IllegalStateException(
                    "there is no current key: use keyed state only for a keyed record or a timer");
        }
        return scope.key;
    }

    /** Returns the text of the current key, or null for a broadcast state. */
    final String key() {
        return handle != null && kind.equals("broadcast") ? null : entry().text;
    }

    /** Sends a request for a key, and returns the decoded answer. The arguments are JSON. */
    final Object request(String operation, String key, String... arguments) {
        try (Text text = Text.borrow()) {
            new ValueWriter(beginRequest(text, operation), ValueWriter.Mode.PLAIN).write(key);
            for (String argument : arguments) {
                text.append(',').append(argument);
            }
            send(text);
            return new ValueReader(text).value();
        }
    }

    final Text beginRequest(Text text, String operation) {
        return text.append('{').quote(operation).append(':').append('[').append(handle).append(',');
    }

    /** Completes a request, and replaces it by its answer. */
    final void send(Text text) {
        scope.services.exchange(text.append(']').append('}'));
    }

    static String json(Object value) {
        return ValueWriter.text(value, ValueWriter.Mode.STATE);
    }

    public void clear() {
        watch.noteWrite(this, null);
        request("clear", key());
    }

    /** Ends a call, and writes what is held back for the keys from a position in the cache on. */
    void flush(int firstSaved) {}
}
