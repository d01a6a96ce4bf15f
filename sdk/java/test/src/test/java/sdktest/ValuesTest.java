package sdktest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import millrace.values.Conversions;
import millrace.values.Copies;
import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** The stored form of values, where no job is needed to see it. */
class ValuesTest {
    record Old(String name, double size) {}

    record Wider(String name, double size, String region, int rank, boolean isOpen) {}

    record Whole(String name, int size) {}

    record Trimmed(String name, int[] sizes) {
        Trimmed {
            name = name.trim();
            sizes = sizes.clone();
        }
    }

    record Stamped(Instant at) {}

    private static String key(Object value) {
        return ValueWriter.text(value, ValueWriter.Mode.KEY);
    }

    private static void assertFails(String message, Executable code) {
        String error = assertThrows(RuntimeException.class, code).getMessage();
        assertTrue(error.contains(message), error);
    }

    @Test
    void aKeyStaysTheSameWhenItsClassGetsFields() {
        assertEquals(
                key(new Old("a", 1)).replace("$Old", "$Wider"),
                key(new Wider("a", 1, null, 0, false)));
    }

    @Test
    void aFieldWhoseTypeHasChangedIsNamed() {
        String stored = ValueWriter.text(new Old("a", 5.25), ValueWriter.Mode.VALUE);
        assertFails(
                "5.25 in the field size of sdktest.ValuesTest$Whole",
                () -> ValueReader.read(stored.replace("$Old", "$Whole")));
    }

    @Test
    void aConstructorMayNormaliseAndCopy() {
        assertEquals("a", Copies.of(new Trimmed(" a ", new int[] {1})).name());
    }

    @Test
    void aMapKeepsItsOrderOfAccess() {
        Map<String, Integer> recent = new LinkedHashMap<>(4, 0.75f, true);
        recent.put("a", 1);
        Map<String, Integer> copy = Copies.of(recent);
        copy.put("b", 2);
        copy.get("a");
        assertEquals(List.of("b", "a"), List.copyOf(copy.keySet()));
    }

    @Test
    void aWrapperDoesNotHideWhatWouldBeLost() {
        for (Object wrapper :
                List.of(
                        Collections.unmodifiableMap(new TreeMap<>(String.CASE_INSENSITIVE_ORDER)),
                        new IdentityHashMap<>().keySet(),
                        Collections.newSetFromMap(new IdentityHashMap<>()),
                        Collections.asLifoQueue(new ArrayDeque<>()))) {
            assertFails("cannot be a record, a key or a state", () -> Copies.of(wrapper));
        }
        assertEquals(
                TreeMap.class, Copies.of(Collections.synchronizedMap(new TreeMap<>())).getClass());
    }

    @Test
    void aNumberIsNoInstant() {
        assertFails(
                "the field at is no java.time.Instant, but a number: declare it as long",
                () -> Conversions.convert(ValueReader.readUnrounded("{\"at\":0}"), Stamped.class));
    }
}
