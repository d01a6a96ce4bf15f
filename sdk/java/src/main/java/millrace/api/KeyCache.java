package millrace.api;

import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import java.util.ArrayList;
import java.util.List;

/** The keys of an operator, by the positions that the core uses ({@code sdk/core/PROTOCOL.md}). */
final class KeyCache {
    /** The approximate size of an entry's own objects. */
    private static final int ENTRY_BYTES = 256;

    /** Decoded values take about this many times the size of their JSON. */
    private static final int DECODED_FACTOR = 8;

    /** Beyond this size, the cache costs the collector more than it saves in decoding. */
    private static final long CHEAP_BYTES = 4 << 20;

    /** The excess counts this many more times, so that the core soon stops adding keys. */
    private static final int EXCESS_FACTOR = 15;

    final ArrayList<KeyEntry> entries = new ArrayList<>();

    /** The size of the JSON that was last read or written for the states of all entries. */
    private long jsonBytes;

    /** The position of the first key that the current call has added. */
    int firstNew;

    private final ArrayList<KeyEntry> changed = new ArrayList<>();

    /** How many of the changed entries are from earlier calls. */
    private int earlierChanges;

    /** Appends the rows of a call's {@code keys}. */
    void addAll(ValueReader in) {
        firstNew = entries.size();
        earlierChanges = changed.size();

        while (in.hasItem(']')) {
            in.expect('[');
            Object key = in.value();
            in.expect(',');
            int start = in.offset();
            Object state = in.value();
            int stateBytes = in.offset() - start;

            String text = null;
            while (in.hasItem(']')) {
                text = in.string();
            }
            KeyEntry entry = new KeyEntry(entries.size(), key, state, text);
            entries.add(entry);
            resizeState(entry, stateBytes);
        }
    }

    /**
     * Estimates the memory of the entries. The core limits the cache by this rather than by the
     * size of the JSON, because each garbage collection copies all of it.
     */
    long heapBytes() {
        return DECODED_FACTOR * jsonBytes + (long) ENTRY_BYTES * entries.size();
    }

    /** Returns the size by which the core limits the cache. */
    long reportedBytes() {
        return heapBytes() + EXCESS_FACTOR * Math.max(0, heapBytes() - CHEAP_BYTES);
    }

    void resize(StoredValue.Slot slot, int bytes) {
        jsonBytes += bytes - slot.bytes;
        slot.bytes = bytes;
    }

    private void resizeState(KeyEntry entry, int bytes) {
        jsonBytes += bytes - entry.stateBytes;
        entry.stateBytes = bytes;
    }

    void setState(KeyEntry entry, Object state) {
        entry.state = state;
        if (!entry.isStateChanged) {
            entry.isStateChanged = true;
            changed.add(entry);
        }
    }

    /** Adds the changed states from a position on to the reply. */
    void save(int first, Batch batch) {
        if (changed.isEmpty()) {
            return;
        }
        // If only new keys are saved, the changes of earlier calls need no visit.
        List<KeyEntry> candidates =
                changed.subList(first < firstNew ? 0 : earlierChanges, changed.size());

        batch.field("states").append('[');
        for (KeyEntry entry : candidates) {
            if (entry.index >= first) {
                batch.open();
                int start = batch.out.append(entry.index).length();
                batch.state(entry.state, ValueWriter.Mode.STATE);
                resizeState(entry, batch.out.length() - start);
                batch.value(true);
                batch.close();
                entry.isStateChanged = false;
            }
        }
        batch.close();
        candidates.removeIf(entry -> !entry.isStateChanged);
    }

    void truncate(int length) {
        for (int last = entries.size() - 1; last >= length; last--) {
            KeyEntry entry = entries.remove(last);
            resizeState(entry, 0);
            for (StoredValue.Slot slot = entry.slots; slot != null; slot = slot.next) {
                resize(slot, 0);
            }
        }
    }
}
