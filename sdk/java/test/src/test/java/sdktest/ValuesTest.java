package sdktest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import millrace.values.Conversions;
import millrace.values.Copies;
import millrace.values.Tuple2;
import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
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

    record Reversed(List<String> names) {
        Reversed {
            Collections.reverse(names);
        }
    }

    record Name(String text) {
        @Override
        public boolean equals(Object other) {
            return other instanceof Name name && text.equalsIgnoreCase(name.text);
        }

        @Override
        public int hashCode() {
            return text.length();
        }
    }

    static final class Scratch {
        transient StringBuilder text = new StringBuilder();
    }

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

    @Test
    void aResultDoesNotDependOnWhenItsAccumulatorIsStored() {
        for (long seed : new Random(Cases.SEED).longs(300).toArray()) {
            assertEquals(
                    Tally.run(new Random(seed), false),
                    Tally.run(new Random(seed), true),
                    "MILLRACE_SEED=" + Cases.SEED);
        }
    }

    @Test
    void anAccumulatorRefusesWhatItWouldLose() {
        List<Long> all = new ArrayList<>(List.of(1L, 2L));
        for (Object view : List.of(all.subList(0, 1), Collections.unmodifiableList(all))) {
            assertFails(
                    "a collection and a view of it",
                    () -> Copies.of(Tuple2.of(all, view), ValueWriter.Mode.ACCUMULATOR));
        }
        Tuple2<?, ?> apart = Tuple2.of(all, Arrays.asList(1L, 2L));
        assertEquals(apart, Copies.of(apart, ValueWriter.Mode.ACCUMULATOR));
        assertFails(
                "transient field sdktest.ValuesTest$Scratch.text",
                () -> Copies.of(new Scratch(), ValueWriter.Mode.ACCUMULATOR));
    }

    @Test
    void statesThatAreReadTogetherShareNothing() {
        List<Long> part = new ArrayList<>();
        String state = ValueWriter.text(Tuple2.of(part, part), ValueWriter.Mode.STATE);
        List<?> both = (List<?>) ValueReader.read("[" + state + "," + state + "]");
        Tuple2<?, ?> second = (Tuple2<?, ?>) both.get(1);
        assertSame(second.f0, second.f1);
        assertNotSame(((Tuple2<?, ?>) both.get(0)).f1, second.f1);
    }

    @Test
    void aHashMapWithTheUsualTableHasTheFormOfEarlierReleases() {
        Map<String, Long> map = new HashMap<>();
        map.put("a", 1L);
        assertEquals(
                "{\"\ufdd0\":[\"map\",[[\"a\",1]],\"HashMap\"]}",
                ValueWriter.text(map, ValueWriter.Mode.STATE));
    }

    @Test
    void aConstructorMustNotChangeItsArgumentInPlace() {
        assertFails(
                "would change the field names",
                () -> Copies.of(new Reversed(Arrays.asList("a", "b"))));
    }

    @Test
    void aKeyThatIgnoresCaseHasToBeNormalised() {
        assertTrue(key(new Name("ann")).contains("ann"));
        assertFails("ignores the case of the field text", () -> key(new Name("Ann")));
    }

    @Test
    void jsonThatOnlyBeginsLikeATagIsData() {
        for (String items : List.of("", "1", "1,2", "1,2,3", "[],{}")) {
            String json = "{\"\ufdd0\":[\"Tuple2\",[" + items + "]],\"b\":1}";
            Map<?, ?> read = (Map<?, ?>) ValueReader.read(json);
            assertEquals(
                    List.of("Tuple2", ValueReader.read("[" + items + "]")), read.get("\ufdd0"));
        }
    }
}
