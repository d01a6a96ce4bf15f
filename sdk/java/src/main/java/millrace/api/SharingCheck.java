package millrace.api;

import java.util.HashMap;
import java.util.Map;

/**
 * Detects that a small value state has changed between two events of its key, which only a shared
 * object can cause.
 */
final class SharingCheck {
    /** Maximum length of the JSON of a value that is checked for every event. */
    private static final int CHECKED_LENGTH_MAX = 1024;

    /** Maximum number of values that are remembered. */
    private static final int SLOTS_MAX = 10_000;

    /** Each value after its key's last event, or null once it is too large. */
    private final Map<StoredValue.Slot, String> texts = new HashMap<>();

    void beforeEvent(KeyEntry key) {
        for (StoredValue.Slot slot = key.slots; slot != null; slot = slot.next) {
            String expected = texts.get(slot);
            if (expected != null && !expected.equals(slot.text())) {
                throw new IllegalStateException(
                        "the state of this key was changed while another key was processed, because"
                                + " they share an object. Copy a shared object, such as a default,"
                                + " before you put it into a state");
            }
        }
    }

    void afterEvent(KeyEntry key) {
        if (texts.size() >= SLOTS_MAX) {
            texts.clear();
        }

        for (StoredValue.Slot slot = key.slots; slot != null; slot = slot.next) {
            boolean isTooLarge = texts.getOrDefault(slot, "") == null;
            if (slot.isLent() && !isTooLarge) {
                String text = slot.text();
                texts.put(slot, text.length() <= CHECKED_LENGTH_MAX ? text : null);
            }
        }
    }
}
