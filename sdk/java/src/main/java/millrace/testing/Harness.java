package millrace.testing;

import millrace.api.Application;
import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;

/**
 * The process {@code millrace test-harness}, and the lines exchanged with it ({@code
 * sdk/core/src/harness.rs}).
 */
final class Harness implements AutoCloseable {
    private final Process process;
    private final BufferedReader from;
    private final BufferedWriter to;

    Harness() throws IOException {
        String command = System.getenv().getOrDefault("MILLRACE_HARNESS", "millrace test-harness");
        process =
                new ProcessBuilder(command.trim().split(" +"))
                        .redirectError(ProcessBuilder.Redirect.INHERIT)
                        .start();
        from = process.inputReader(StandardCharsets.UTF_8);
        to = process.outputWriter(StandardCharsets.UTF_8);
    }

    @SuppressWarnings("unchecked")
    Map<String, List<String>> run(Application.Main main, Map<String, Object> options) {
        Application application = new Application(main, this::request);
        Map<?, ?> message = exchange(options);
        while (!message.containsKey("done")) {
            if (message.get("failed") instanceof String failure) {
                throw new IllegalStateException(failure);
            }
            message = exchange(answer(application, message));
        }
        return (Map<String, List<String>>) ((Map<?, ?>) message.get("done")).get("sinks");
    }

    private static Map<String, String> answer(Application application, Map<?, ?> message) {
        try {
            return Map.of(
                    "ok",
                    message.get("call") instanceof List<?> call
                            ? application.call(
                                    ((Long) call.get(0)).intValue(), (String) call.get(1))
                            : application.build((String) message.get("build")));
        } catch (Application.Failure failure) {
            return Map.of(
                    "error",
                    new String(
                            failure.getMessage().getBytes(StandardCharsets.UTF_8),
                            StandardCharsets.UTF_8));
        }
    }

    private String request(String request) {
        Map<?, ?> answer = exchange(Map.of("request", request));
        if (answer.get("error") instanceof String error) {
            throw new IllegalStateException(error);
        }
        return (String) answer.get("ok");
    }

    private Map<?, ?> exchange(Object message) {
        try {
            to.write(ValueWriter.text(message, ValueWriter.Mode.PLAIN) + "\n");
            to.flush();
            String line = from.readLine();
            if (line == null) {
                throw new IOException("`millrace test-harness` has exited without a result");
            }
            return (Map<?, ?>) ValueReader.read(line);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    /** The process ends with its input. */
    @Override
    public void close() throws IOException {
        try (from) {
            to.close();
        }
    }
}
