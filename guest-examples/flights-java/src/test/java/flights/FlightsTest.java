package flights;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import millrace.testing.TestRun;

import org.junit.jupiter.api.Test;

import java.util.List;

class FlightsTest {
    private static TestRun flights(List<List<String>> rows) {
        return TestRun.of(Flights::main, "--input", "in", "--output", "out").csv("flights", rows);
    }

    @Test
    void theyAreCountedByAirportAndHour() {
        TestRun run =
                flights(
                        List.of(
                                List.of("JFK", "3", "2013-01-01T10:00:00Z"),
                                List.of("JFK", "-4", "2013-01-01T10:00:00Z"),
                                List.of("JFK", "NA", "2013-01-01T11:00:00Z"),
                                List.of("EWR", "7", "2013-01-01T10:00:00Z")));
        List<String> rows = run.parallelism(3).discardInstances(5).rows("rows");
        assertEquals(
                List.of(
                        "EWR,2013-01-01T10:00:00Z,1,7.000",
                        "JFK,2013-01-01T10:00:00Z,2,-0.500",
                        "JFK,2013-01-01T11:00:00Z,1,"),
                rows.stream().sorted().toList());
    }

    @Test
    void aDelayThatIsNoNumberIsAnError() {
        TestRun run = flights(List.of(List.of("JFK", "late", "2013-01-01T10:00:00Z")));
        String error =
                assertThrows(IllegalStateException.class, () -> run.rows("rows")).getMessage();
        assertTrue(
                error.contains("Flights$Delays.add(Flights.java:") && error.contains("\"late\""),
                error);
    }

    @Test
    void meansAreExact() {
        assertEquals("-0.333", Flights.mean(3, -1));
        assertEquals("0.001", Flights.mean(2000, 1));
        assertEquals("0.000", Flights.mean(4000, -1));
    }
}
