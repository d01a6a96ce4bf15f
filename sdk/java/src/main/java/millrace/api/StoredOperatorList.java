package millrace.api;

import java.util.ArrayList;
import java.util.List;

/** A list of the subtask. While its function only declares it, the elements stay here. */
final class StoredOperatorList<T> extends StoredState implements ListState<T> {
    private final List<T> draft = new ArrayList<>();

    StoredOperatorList(StateDescriptor descriptor, Scope scope) {
        super(OperatorStates.KIND, descriptor, scope);
    }

    @Override
    public List<T> get() {
        if (handle == null) {
            return new ArrayList<>(draft);
        }

        Object elements = request("elements", null);
        watch.noteCopy(this, null, elements);
        return Batch.cast(elements);
    }

    @Override
    public void add(T value) {
        if (handle == null) {
            draft.add(value);
        } else {
            request("add", null, json(value));
            watch.noteWrite(this, null);
        }
    }

    @Override
    public void clear() {
        if (handle == null) {
            draft.clear();
        } else {
            request("clear", null);
            watch.noteWrite(this, null);
        }
    }
}
