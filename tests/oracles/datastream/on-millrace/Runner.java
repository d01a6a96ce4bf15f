package oracle;

import millrace.testing.SteppedRun;
import millrace.testing.TestRun;

import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BiFunction;

/** Runs a program in Millrace in several ways, and returns the rows of each. */
public final class Runner implements BiFunction<String, Long, Map<String, List<String>>> {
    @Override
    public Map<String, List<String>> apply(String name, Long seed) {
        Method program = Programs.all().get(name);
        List<Event> events = Event.all(seed);
        Map<String, List<String>> rows = new TreeMap<>();
        if (program.isAnnotationPresent(Programs.Waits.class)) {
            try (SteppedRun run = of(name).stepwise("rows")) {
                run.clock(1000);
                events.forEach(event -> run.json("events", event));
                rows.put("step by step", run.clock(2000).end().rows("rows"));
            }
        } else {
            rows.put(
                    "record by record",
                    of(name).json("events", events).batch(1).discardInstances(seed).rows("rows"));
            if (!program.isAnnotationPresent(Programs.RecordByRecord.class)) {
                rows.put("in batches", of(name).json("events", events).batch(20).rows("rows"));
            }
        }
        rows.replaceAll((way, given) -> Programs.comparable(given));
        return rows;
    }

    private static TestRun of(String name) {
        return TestRun.of(Programs::main, "--program", name).built(false);
    }
}
