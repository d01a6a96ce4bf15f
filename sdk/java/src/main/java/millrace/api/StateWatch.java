package millrace.api;

import millrace.values.Copies;
import millrace.values.Snapshots;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Finds lost changes and shared objects in the states of one operator, in edition 2027. Tests watch
 * every event. A cluster watches a sample, and only warns.
 */
final class StateWatch {
    private static final int FIRST_EVENTS = 100;
    private static final int SAMPLE_INTERVAL = 1000;

    /** Maximum number of copies that are watched during one event. */
    private static final int COPIES_MAX = 100;

    /** Maximum length of the JSON of a value state that is compared between events. */
    private static final int CHECKED_LENGTH_MAX = 1024;

    /** Maximum number of value states that are remembered. */
    private static final int SLOTS_MAX = 10_000;

    private static final String SHARED_BY_KEYS =
            "the state of this key was changed while another key was processed, because they share"
                + " an object. Copy a shared object, such as a default, before you put it into a"
                + " state";

    /** An object whose changes do not reach its state. {@code mapKey} is null outside maps. */
    private record Copy(StoredState state, String mapKey, Object value, String snapshot) {}

    private final List<Copy> copies = new ArrayList<>();
    private final Map<StoredState, SharedDefaults> defaults = new HashMap<>();
    private final List<String> warnings = new ArrayList<>();

    /** Each value after its key's last event, or null once it is too large. */
    private final Map<StoredValue.Slot, String> snapshots = new HashMap<>();

    private long events;
    private boolean watchesCopies;

    /** Comparing a state between events needs all of them, so a later sample cannot do it. */
    private boolean watchesSharing;

    /** {@code key} is null if the event has none. */
    void beforeEvent(KeyEntry key, boolean isTest) {
        events++;
        watchesSharing = isTest || events <= FIRST_EVENTS;
        watchesCopies = watchesSharing || events % SAMPLE_INTERVAL == 0;
        if (!watchesSharing || key == null) {
            return;
        }

        for (StoredValue.Slot slot = key.slots; slot != null; slot = slot.next) {
            String expected = snapshots.get(slot);
            if (expected != null && !expected.equals(slot.snapshot())) {
                if (isTest) {
                    throw new IllegalStateException(SHARED_BY_KEYS);
                }
                warn(SHARED_BY_KEYS);
            }
        }
    }

    void afterEvent(KeyEntry key) {
        if (watchesCopies) {
            reportChangedCopies();
            watchesCopies = false;
        }
        if (!watchesSharing || key == null) {
            return;
        }

        if (snapshots.size() >= SLOTS_MAX) {
            snapshots.clear();
        }
        for (StoredValue.Slot slot = key.slots; slot != null; slot = slot.next) {
            boolean isTooLarge = snapshots.getOrDefault(slot, "") == null;
            if (slot.isLent() && !isTooLarge) {
                String snapshot = slot.snapshot();
                boolean fits = snapshot != null && snapshot.length() <= CHECKED_LENGTH_MAX;
                snapshots.put(slot, fits ? snapshot : null);
            }
        }
    }

    boolean takesCopies() {
        return watchesCopies && copies.size() < COPIES_MAX;
    }

    /** Notes an object that the function has read from a state or written to it. */
    void noteCopy(StoredState state, String mapKey, Object value) {
        if (takesCopies() && !Copies.isImmutable(value)) {
            copies.add(new Copy(state, mapKey, value, Snapshots.of(value)));
        }
    }

    /** Notes a write to one entry of a map, or to a whole state if {@code mapKey} is null. */
    void noteWrite(StoredState state, String mapKey) {
        if (watchesCopies) {
            copies.removeIf(
                    copy -> copy.state == state && (mapKey == null || mapKey.equals(copy.mapKey)));
        }
    }

    /**
     * Notes the value that an empty state gets. Even a test only warns, because a function that
     * resets and reuses one object is correct, and looks the same.
     */
    void noteFirstValue(StoredState state, Object value) {
        if (!watchesSharing) {
            return;
        }

        SharedDefaults ofState = defaults.computeIfAbsent(state, unused -> new SharedDefaults());
        if (ofState.hasChangedPart(value)) {
            warn(
                    "several keys start the state \""
                            + state.descriptor.getName()
                            + "\" from a shared object, which has changed in between. If it is a"
                            + " default value, give each key a new object or a copy");
        }
    }

    private void reportChangedCopies() {
        for (Copy copy : copies) {
            if (!Objects.equals(copy.snapshot, Snapshots.of(copy.value))) {
                String method = copy.mapKey == null ? "update" : "put";
                warn(
                        "a change to the state \""
                                + copy.state.descriptor.getName()
                                + "\" is lost, because it was made to a copy: call "
                                + method
                                + "() after the change");
            }
        }
        copies.clear();
    }

    private void warn(String message) {
        if (!warnings.contains(message)) {
            warnings.add(message);
            System.err.println("warning: " + message);
        }
    }
}
