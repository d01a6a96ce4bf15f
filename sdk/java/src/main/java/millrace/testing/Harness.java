package millrace.testing;

import millrace.api.Application;
import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/**
 * The process {@code millrace test-harness}, and the lines exchanged with it ({@code
 * sdk/core/src/harness.rs}).
 */
final class Harness implements AutoCloseable {
    /** The code under test. It gets each {@code build} and {@code call} message. */
    interface Guest {
        String answer(Map<?, ?> message) throws Application.Failure;
    }

    private final Process process;
    private final BufferedReader from;
    private final BufferedWriter to;
    private final Guest guest;

    /** Starts the process. {@code start} gets the channel for requests. */
    Harness(Function<UnaryOperator<String>, Guest> start) {
        String command = System.getenv().getOrDefault("MILLRACE_HARNESS", "millrace test-harness");
        try {
            process =
                    new ProcessBuilder(command.trim().split(" +"))
                            .redirectError(ProcessBuilder.Redirect.INHERIT)
                            .start();
        } catch (IOException error) {
            throw new UncheckedIOException(
                    "cannot run `millrace test-harness`: is millrace on the path?", error);
        }
        from = process.inputReader(StandardCharsets.UTF_8);
        to = process.outputWriter(StandardCharsets.UTF_8);
        guest = start.apply(this::request);
    }

    /** Starts a process with its first line, and returns its result. */
    static Object run(Map<String, Object> options, Function<UnaryOperator<String>, Guest> start) {
        try (Harness harness = new Harness(start)) {
            return harness.step(options);
        }
    }

    /** Sends a line, answers the process until it is done, and returns its result. */
    Object step(Object line) {
        Map<?, ?> message = exchange(line);
        while (!message.containsKey("done")) {
            if (message.get("failed") instanceof String failure) {
                throw new IllegalStateException(failure);
            }
            message = exchange(answer(guest, message));
        }
        return message.get("done");
    }

    private static Map<String, String> answer(Guest guest, Map<?, ?> message) {
        try {
            return Map.of("ok", guest.answer(message));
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
    public void close() {
        try (from) {
            to.close();
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
