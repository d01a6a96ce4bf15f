package millrace.api;

import millrace.values.ValueReader;

import java.util.List;

/** A list state. */
final class StoredList<T> extends StoredState implements ListState<T> {
    StoredList(StateDescriptor descriptor, Scope scope) {
        super("list", descriptor, scope);
    }

    @Override
    public List<T> get() {
        return Batch.cast(ValueReader.read(request("elements", key())));
    }

    @Override
    public void add(T value) {
        request("add", key(), json(value));
    }
}
