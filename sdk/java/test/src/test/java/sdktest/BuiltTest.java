package sdktest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;

import millrace.testing.TestRun;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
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
        checkWarningsOfTheBuild();
    }

    private static void checkWarningsOfTheBuild() throws IOException {
        List<String> warnings = Files.readAllLines(Path.of("target/app.wasm.warnings"));
        List<String> features = warnings.stream().map(warning -> warning.split(" ")[0]).toList();
        assertEquals(List.of("\\p{IsGreek}", "java.io.File.exists"), features);
        assertTrue(warnings.get(0).contains("Platform.java:"), warnings.get(0));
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
        server.createContext(
                "/moved",
                exchange -> {
                    exchange.getRequestBody().readAllBytes();
                    exchange.getResponseHeaders().add("Location", "../echo");
                    exchange.sendResponseHeaders(
                            Integer.parseInt(exchange.getRequestURI().getQuery()), -1);
                    exchange.close();
                });
        server.start();
        try {
            String origin = "http://127.0.0.1:" + server.getAddress().getPort();
            List<String> urls =
                    List.of(origin + "/echo", origin + "/moved/a?307", origin + "/moved/a?303");
            Cases cases = new Cases("platform", "programs");
            cases.run.built(true).batch(1024).origins(origin).text("urls", urls);
            Map<String, List<String>> rows =
                    cases.check("responses", "random", "logged", "refused");
            List<String> responses = new ArrayList<>();
            for (String url : urls) {
                responses.add(Platform.post(url));
            }
            assertEquals("201 POST ann t\u00fcr", responses.get(0));
            assertEquals(
                    responses.stream().sorted().toList(),
                    rows.get("responses").stream().sorted().toList());
            assertEquals(
                    Set.of(
                            "INFO sdktest.Platform - ann has [1, 2]",
                            "WARN sdktest.Platform - marked",
                            "ERROR sdktest.Platform - fluent 7",
                            "ERROR sdktest.Platform - failed for bob",
                            "java.io.IOException: closed",
                            "WARNING plain - of the JDK"),
                    Set.copyOf(rows.get("logged")));
            assertEquals(
                    Set.of(
                            "this would wait for another thread, but WebAssembly has only one",
                            "cannot read the resource \"sdktest/Platform.class\"",
                            "WebAssembly has no files",
                            "this needs java.lang.Character$UnicodeScript.forName, which"
                                    + " WebAssembly lacks",
                            "cannot read the resource \"sdktest\""),
                    Set.copyOf(rows.get("refused")));
            assertEquals(
                    4 * urls.size(),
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

    @Test
    @EnabledIfEnvironmentVariable(named = "MILLRACE_ACCEPTANCE", matches = ".*")
    void reflectionFailsTheBuildWithItsLine() throws IOException, InterruptedException {
        Process build =
                new ProcessBuilder(
                                "mvn",
                                "--batch-mode",
                                "--quiet",
                                "exec:java@wasm",
                                "-Dmillrace.mainClass=sdktest.Reflecting")
                        .redirectErrorStream(true)
                        .start();
        String said = new String(build.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertEquals(1, build.waitFor(), said);
        assertTrue(
                said.contains("getDeclaredFields needs reflection")
                        && said.contains("Reflecting.java:8"),
                said);
    }
}
