package millrace.api;

import millrace.values.ValueWriter;

/** A named state, which the host holds ({@code sdk/services/src/states.rs}). */
class StoredState {
    final String kind;
    final StateDescriptor descriptor;
    private final Long ttlMs;
    private final Scope scope;

    /** Identifies the state in requests. */
    String handle;

    StoredState(String kind, StateDescriptor descriptor, Scope scope) {
        this.kind = kind;
        this.descriptor = descriptor;
        this.ttlMs = descriptor.ttlMs;
        this.scope = scope;
    }

    /** Returns the state for the plan. */
    final Object described(String name) {
        return Plan.fields("name", name, "kind", kind, "ttlMs", ttlMs);
    }

    final void use(Object handle) {
        this.handle = ValueWriter.text(handle, ValueWriter.Mode.PLAIN);
    }

    /** Returns the text of the current key. */
    final String key() {
        if (handle == null || (scope.key == null && !kind.equals("broadcast"))) {
            throw new IllegalStateException(
                    "there is no current key: use keyed state only for a keyed record or a timer");
        }
        return kind.equals("broadcast") ? null : (String) scope.key.get(2);
    }

    /** Sends a request for a key. The arguments are JSON. */
    final String request(String operation, String key, String... arguments) {
        StringBuilder request =
                new StringBuilder("{\"")
                        .append(operation)
                        .append("\":[")
                        .append(handle)
                        .append(',');
        new ValueWriter(request, ValueWriter.Mode.PLAIN).write(key);
        for (String argument : arguments) {
            request.append(',').append(argument);
        }
        return scope.services.apply(request.append("]}").toString());
    }

    static String json(Object value) {
        return ValueWriter.text(value, ValueWriter.Mode.STATE);
    }

    public void clear() {
        request("clear", key());
    }

    /** Writes what the state has held back during a call. */
    void flush() {}
}
