package millrace.api;

import java.util.List;

/** A list state. */
final class StoredList<T> extends StoredState implements ListState<T> {
    StoredList(StateDescriptor descriptor, Scope scope) {
        super("list", descriptor, scope);
    }

    @Override
    public List<T> get() {
        Object elements = request("elements", key());
        watch.noteCopy(this, null, elements);
        return Batch.cast(elements);
    }

    @Override
    public void add(T value) {
        request("add", key(), json(value));
        watch.noteWrite(this, null);
    }
}
