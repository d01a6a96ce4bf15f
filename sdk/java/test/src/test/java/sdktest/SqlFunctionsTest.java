package sdktest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import millrace.api.Application;
import millrace.api.FunctionContext;
import millrace.api.Row;
import millrace.api.ScalarFunction;
import millrace.api.TableFunction;
import millrace.values.ValueReader;

import org.junit.jupiter.api.Test;

import java.util.List;

/** Sends functions for SQL the calls of {@code sdk/core/PROTOCOL.md}. */
class SqlFunctionsTest {
    record Word(String word, int place) {}

    static final class Same extends ScalarFunction {
        public Object eval(Object value) {
            return value;
        }
    }

    static final class Repeat extends ScalarFunction {
        private String separator = "";

        @Override
        public void open(FunctionContext context) {
            separator += "-";
        }

        public String eval(String text, int times) {
            return text == null ? null : (text + separator).repeat(times);
        }
    }

    static final class Words extends TableFunction<Object> {
        public void eval(String[] words) {
            Row reused = Row.of(null, null);
            for (int place = 0; place < words.length; place++) {
                reused.setField(0, words[place]);
                reused.setField(1, place);
                collect(place == 2 ? new Word(words[place], place) : reused);
            }
        }
    }

    private static String answer(Described job, int function, String calls, String types)
            throws Application.Failure {
        int count = ((List<?>) ValueReader.read(calls)).size();
        // No argument in these tests contains the text that separates two calls.
        String arguments = calls.substring(1, calls.length() - 1).replace("],[", ",");
        String batch =
                "{\"arguments\":%s,\"count\":%d,\"types\":%s}".formatted(arguments, count, types);
        return "[" + job.call(batch, "operators", function, "sqlFunction").replace('\n', ',') + "]";
    }

    private static Described job() throws Application.Failure {
        return new Described(
                env -> {
                    env.createTemporarySystemFunction(
                            "repeat",
                            new Repeat(),
                            (f, call) -> f.eval(call.getFieldAs(0), call.getFieldAs(1)));
                    env.createTemporarySystemFunction(
                            "words", new Words(), (f, call) -> f.eval(call.getFieldAs(0)));
                    env.createTemporarySystemFunction(
                            "same", new Same(), (f, call) -> f.eval(call.getField(0)));
                    env.createTemporarySystemFunction(
                            "class",
                            new Same(),
                            (f, call) -> call.getField(0).getClass().getSimpleName());
                });
    }

    @Test
    void eachCallOfABatchGetsItsResult() throws Exception {
        Described job = job();
        assertEquals(
                "[\"a-a-\",null]", answer(job, 0, "[[\"a\",2],[null,1]]", "[\"STRING\",\"INT\"]"));
        assertEquals("[\"b-\"]", answer(job, 0, "[[\"b\",1]]", "[\"STRING\",\"INT\"]"));
        assertEquals(
                "[[[\"to\",0],[\"be\",1],{\"word\":\"or\",\"place\":2}],[]]",
                answer(job, 1, "[[[\"to\",\"be\",\"or\"]],[[]]]", "[[\"ARRAY\",\"STRING\"]]"));
    }

    @Test
    void valuesHaveFlinksClassesAndComeBackUnchanged() throws Exception {
        Described job = job();
        for (String line :
                List.of(
                        "'BOOLEAN' Boolean true",
                        "'INT' Integer -2147483648",
                        "'BIGINT' Long -9223372036854775808",
                        "'DOUBLE' Double -0.0",
                        "'DOUBLE' Double 'NaN'",
                        "'DECIMAL' BigDecimal '-0.000000001'",
                        "'BYTES' byte[] [0,255]",
                        "'DATE' LocalDate '+12026-01-31'",
                        "'TIME' LocalTime '08:00:00.123'",
                        "'TIMESTAMP_NANOS' LocalDateTime '2026-01-31T08:00:00.123456789'",
                        "'TIMESTAMP' Instant '2026-01-31T08:00:00Z'",
                        "['ARRAY',['ARRAY','INT']] Integer[][] [[1,null],null]",
                        "['MAP','BIGINT','DECIMAL'] LinkedHashMap {'7':'1.50'}",
                        "['ROW',[['a','INT'],['b','STRING']]] Row {'b':'x','a':1} [1,'x']")) {
            String[] parts = line.replace('\'', '"').split(" ");
            String calls = "[[" + parts[2] + "]]";
            assertEquals(
                    "[" + parts[parts.length - 1] + "]",
                    answer(job, 2, calls, "[" + parts[0] + "]"));
            assertEquals("[\"" + parts[1] + "\"]", answer(job, 3, calls, "[" + parts[0] + "]"));
        }
    }

    @Test
    void aMapIsNeverTakenForATag() throws Exception {
        assertEquals(
                "[\"LinkedHashMap\"]",
                answer(
                        job(),
                        3,
                        "[[{\"\ufdd0\":[\"Optional\",\"x\"]}]]",
                        "[[\"MAP\",\"STRING\",[\"ARRAY\",\"STRING\"]]]"));
    }

    @Test
    void aFailureNamesTheFunction() throws Exception {
        Described job = job();
        for (List<String> call :
                List.of(
                        List.of("[[\"a\",2]]", "[\"STRING\",\"BIGINT\"]"),
                        List.of("[[\"a\"]]", "[\"STRING\"]"))) {
            String error =
                    assertThrows(
                                    Application.Failure.class,
                                    () -> answer(job, 0, call.get(0), call.get(1)))
                            .getMessage();
            assertTrue(
                    error.contains("the SQL function repeat")
                            && error.contains("with CREATE FUNCTION"),
                    error);
            assertTrue(error.contains("The record: [\"a\""), error);
        }
    }
}
