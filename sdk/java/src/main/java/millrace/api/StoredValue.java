package millrace.api;

import millrace.values.Copies;
import millrace.values.Snapshots;
import millrace.values.Text;
import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import java.util.ArrayList;

/**
 * A value state. Its values stay decoded in the {@link KeyCache}, and are read and written for many
 * keys at once. Values with a time to live are kept only during a call.
 */
final class StoredValue<T> extends StoredState implements ValueState<T> {
    /** The size of the values in one request, beyond which the next request begins. */
    private static final int REQUEST_BYTES = 64 * 1024;

    /** The value for one key. */
    static final class Slot {
        /** The same key's slot of another state, or null. */
        final Slot next;

        /** The size of the JSON that was last read or written. */
        int bytes;

        private final StoredValue<?> state;
        private final KeyEntry entry;
        private Object value;
        private boolean isLoaded;
        private boolean isChanged;

        private Slot(StoredValue<?> state, KeyEntry entry) {
            this.state = state;
            this.entry = entry;
            next = entry.slots;
        }

        /** Returns whether functions get the cached object itself. */
        boolean isLent() {
            return isLoaded && state.isShared;
        }

        String snapshot() {
            return Snapshots.of(value);
        }

        /** Copies a new value once the function has returned, so that keys never share it. */
        void detach() {
            value = Copies.of(value, state.mode);
        }
    }

    private final Scope scope;
    private final boolean expires;

    /** Whether the function gets the cached object itself, rather than a copy. */
    private final boolean isShared;

    private final ValueWriter.Mode mode;
    private final ArrayList<Slot> changed = new ArrayList<>();

    /** How many of the changed slots are from earlier calls. */
    private int earlierChanges;

    /** The slots to forget at the end of the call. */
    private final ArrayList<Slot> expiring = new ArrayList<>();

    /** How many keys the next request reads. It starts small, as the state may rarely be read. */
    private int readAhead = 1;

    StoredValue(StateDescriptor descriptor, Scope scope) {
        super("value", descriptor, scope);
        this.scope = scope;
        expires = descriptor.ttlMs != null;
        isShared = scope.isEdition2027 && !expires;
        // A function that keeps the object must not be able to tell when it was stored.
        mode = isShared ? ValueWriter.Mode.ACCUMULATOR : ValueWriter.Mode.STATE;
    }

    @Override
    public T value() {
        Slot slot = slotOf(entry());
        if (!slot.isLoaded) {
            load(slot);
        }
        if (!isShared) {
            Object copy = Copies.of(slot.value, mode);
            watch.noteCopy(this, null, copy);
            return Batch.cast(copy);
        }

        if (!slot.isChanged && !Copies.isImmutable(slot.value)) {
            markChanged(slot);
        }
        return Batch.cast(slot.value);
    }

    @Override
    public void update(T value) {
        Slot slot = slotOf(entry());
        if (slot.isLoaded && slot.value == null) {
            watch.noteFirstValue(this, value);
        }

        if (!isShared) {
            set(slot, Copies.of(value, mode));
            watch.noteWrite(this, null);
            watch.noteCopy(this, null, value);
        } else if (!slot.isLoaded || value != slot.value) {
            set(slot, value);
            scope.replaced.add(slot);
        }
        if (!slot.isChanged) {
            markChanged(slot);
        }
    }

    @Override
    public void clear() {
        update(null);
    }

    private Slot slotOf(KeyEntry entry) {
        for (Slot slot = entry.slots; slot != null; slot = slot.next) {
            if (slot.state == this) {
                return slot;
            }
        }
        entry.slots = new Slot(this, entry);
        return entry.slots;
    }

    private void set(Slot slot, Object value) {
        if (expires && !slot.isLoaded) {
            expiring.add(slot);
        }
        slot.value = value;
        slot.isLoaded = true;
    }

    private void markChanged(Slot slot) {
        slot.isChanged = true;
        changed.add(slot);
    }

    /** Reads a value, and those of the keys that arrived next. */
    private void load(Slot needed) {
        ArrayList<KeyEntry> entries = scope.cache.entries;
        int first = needed.entry.index;
        // Only the keys that this call has added are in the order of its events.
        int end =
                first < scope.cache.firstNew
                        ? first + 1
                        : Math.min(first + readAhead, entries.size());

        try (Text text = Text.borrow()) {
            beginRequest(text, "getValues").append('[');
            for (int i = first; i < end; i++) {
                text.separate().quote(entries.get(i).text);
            }
            send(text.append(']'));
            long fitting = (long) (end - first) * REQUEST_BYTES / text.length();
            readAhead = (int) Math.max(1, Math.min(2L * readAhead, fitting));

            ValueReader in = new ValueReader(text);
            for (int i = first; in.hasItem(']'); i++) {
                Slot slot = slotOf(entries.get(i));
                int start = in.offset();
                if (slot.isLoaded) {
                    in.skip();
                } else {
                    set(slot, in.value());
                    scope.cache.resize(slot, in.offset() - start);
                }
            }
        } catch (RuntimeException error) {
            // An unreadable value of another key fails only the function that asks for it.
            if (!needed.isLoaded) {
                throw error;
            }
        }
    }

    @Override
    void flush(int firstSaved) {
        // If only new keys are saved, the changes of earlier calls need no visit.
        int start = firstSaved < scope.cache.firstNew ? 0 : earlierChanges;
        if (start < changed.size() && (expires || firstSaved < scope.cache.entries.size())) {
            for (int next = start; next < changed.size(); ) {
                next = save(next, expires ? 0 : firstSaved);
            }
            changed.subList(start, changed.size()).removeIf(slot -> !slot.isChanged);
        }
        earlierChanges = changed.size();

        for (Slot slot : expiring) {
            slot.value = null;
            slot.isLoaded = false;
            scope.cache.resize(slot, 0);
        }
        expiring.clear();
        readAhead = 1;
    }

    /** Writes the changed slots from {@code start} on that fit a request, and returns the next. */
    private int save(int start, int firstSaved) {
        try (Text text = Text.borrow()) {
            ValueWriter writer = new ValueWriter(text, mode);
            beginRequest(text, "putValues").append('[');

            int next = start;
            while (next < changed.size() && text.length() < REQUEST_BYTES) {
                Slot slot = changed.get(next++);
                if (slot.entry.index >= firstSaved) {
                    int before =
                            text.separate().append('[').quote(slot.entry.text).append(',').length();
                    writer.write(slot.value);
                    scope.cache.resize(slot, text.length() - before);
                    text.append(']');
                    slot.isChanged = false;
                }
            }
            send(text.append(']'));
            return next;
        }
    }
}
