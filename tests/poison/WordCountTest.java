package app;

import static org.junit.jupiter.api.Assertions.assertEquals;

import millrace.testing.TestRun;

import org.junit.jupiter.api.Test;

import java.util.List;

class WordCountTest {
    @Test
    void theRecordPasses() {
        var replayed = TestRun.replay(WordCount::main, "bad.capture");
        assertEquals(List.of("THE RECORD"), replayed.get("output"));
    }
}
