package millrace.api;

import millrace.values.Snapshots;

import java.util.IdentityHashMap;
import java.util.Map;

/** Finds an object that is part of two consecutive initial values, and has changed in between. */
final class SharedDefaults {
    /** The snapshot of each mutable part of the previous value. */
    private Map<Object, String> previous = new IdentityHashMap<>();

    boolean hasChangedPart(Object initial) {
        Map<Object, String> current = new IdentityHashMap<>();
        boolean hasChanged = false;
        for (Object part : Snapshots.mutableParts(initial)) {
            String before = previous.get(part);
            String now = Snapshots.of(part);
            hasChanged |= before != null && !before.equals(now);
            current.put(part, now);
        }

        previous = current;
        return hasChanged;
    }
}
