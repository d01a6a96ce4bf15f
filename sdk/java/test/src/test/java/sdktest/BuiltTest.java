package sdktest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;

import millrace.testing.TestRun;

import org.junit.jupiter.api.Test;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Runs the WebAssembly on a cluster. Each run costs seconds, so each covers much. */
class BuiltTest {
    @Test
    void rowsAreThoseOfTheJvmThroughASavepoint() throws IOException {
        Cases cases =
                new Cases("application", "operators", "programs", "values", "library", "trials");
        cases.run.built(true).batch(7).discardInstances(1);
        cases.check();
    }

    @Test
    void functionsSendRequestsAndDrawTheirOwnRandomNumbers() throws IOException {
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext(
                "/",
                exchange -> {
                    byte[] body =
                            (exchange.getRequestHeaders().getFirst("X-Name")
                                            + " "
                                            + new String(
                                                    exchange.getRequestBody().readAllBytes(),
                                                    StandardCharsets.UTF_8))
                                    .getBytes(StandardCharsets.UTF_8);
                    exchange.getResponseHeaders().add("X-Method", exchange.getRequestMethod());
                    exchange.sendResponseHeaders(201, body.length);
                    exchange.getResponseBody().write(body);
                    exchange.close();
                });
        server.start();
        try {
            String origin = "http://127.0.0.1:" + server.getAddress().getPort();
            Cases cases = new Cases("platform", "programs");
            cases.run
                    .built(true)
                    .batch(1024)
                    .origins(origin)
                    .text("urls", List.of(origin + "/echo"));
            Map<String, List<String>> rows = cases.check("responses", "random");
            assertEquals(List.of("201 POST ann t\u00fcr"), rows.get("responses"));
            assertEquals(
                    4,
                    rows.get("random").stream()
                            .flatMap(row -> Stream.of(row.split(" ")))
                            .distinct()
                            .count());
        } finally {
            server.stop(0);
        }
    }

    @Test
    void aFailureNamesItsLineAndItsRecord() throws IOException {
        List<String> source = Files.readAllLines(Path.of("src/main/java/sdktest/Mistakes.java"));
        int line =
                1
                        + IntStream.range(0, source.size())
                                .filter(i -> source.get(i).contains("10 / "))
                                .findFirst()
                                .orElseThrow();
        TestRun run =
                TestRun.of(Tests::main, "--case", "throws")
                        .built(true)
                        .text("lines", List.of("x".repeat(600)));
        String error =
                assertThrows(IllegalStateException.class, () -> run.rows("rows")).getMessage();
        assertTrue(
                Pattern.compile(
                                "/ by zero\\s+at sdktest.Mistakes.lambda\\S+\\(Mistakes.java:"
                                        + line
                                        + "\\)")
                        .matcher(error)
                        .find(),
                error);
        assertTrue(error.contains("The record: \"" + "x".repeat(499) + "\u2026"), error);
    }
}
