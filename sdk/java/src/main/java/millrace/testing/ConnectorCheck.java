package millrace.testing;

import millrace.api.CheckedConnector;
import millrace.api.CustomSink;
import millrace.api.CustomSource;

import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;

/**
 * Checks that a source or sink of your own survives failures. It runs the connector many times in
 * this JVM, kills it before and after each call, restores it from its last checkpoint, and compares
 * the records regardless of their order.
 */
public final class ConnectorCheck {
    /** Puts the system outside into the state that it has before a job. */
    @FunctionalInterface
    public interface Reset {
        void run() throws Exception;
    }

    private final String kind;
    private final CheckedConnector connector;
    private final Callable<? extends Collection<?>> output;
    private final Reset reset;
    private final Map<String, Object> check = new LinkedHashMap<>(Map.of("atLeastOnce", false));
    private final Map<String, String> secrets = new LinkedHashMap<>();

    private ConnectorCheck(
            String kind,
            CheckedConnector connector,
            Callable<? extends Collection<?>> output,
            Reset reset) {
        this.kind = kind;
        this.connector = connector;
        this.output = output;
        this.reset = reset;
    }

    /**
     * Checks a sink, to which it writes {@code records}, at least four. {@code output} returns the
     * records that readers of the target see, and {@code reset} empties the target.
     */
    public static <T> ConnectorCheck sink(
            CustomSink<T> sink,
            List<? extends T> records,
            Callable<? extends Collection<? extends T>> output,
            Reset reset) {
        return new ConnectorCheck("sink", new CheckedConnector(sink), output, reset)
                .with("records", records);
    }

    /** Checks a source that has the records {@code expected}, and keeps them when they are read. */
    public static <T> ConnectorCheck source(CustomSource<T> source, List<? extends T> expected) {
        return source(source, expected, () -> {});
    }

    /** Checks a source that {@code reset} fills with the records {@code expected}. */
    public static <T> ConnectorCheck source(
            CustomSource<T> source, List<? extends T> expected, Reset reset) {
        return new ConnectorCheck("source", new CheckedConnector(source), List::of, reset)
                .with("expected", expected);
    }

    private ConnectorCheck with(String field, List<?> records) {
        check.put(field, new ArrayList<>(records));
        return this;
    }

    /** Accepts duplicates. */
    public ConnectorCheck atLeastOnce() {
        check.put("atLeastOnce", true);
        return this;
    }

    /** Gives a value to a secret that the connector lists. */
    public ConnectorCheck secret(String name, String value) {
        if (!connector.listsSecret(name)) {
            throw new IllegalArgumentException(
                    "the "
                            + kind
                            + " could not read the secret \""
                            + name
                            + "\" on a cluster: list it in secrets()");
        }
        secrets.put(name, value);
        return this;
    }

    /**
     * Runs the check.
     *
     * @throws IllegalStateException if the connector fails it, with the call at which it was killed
     */
    public void run() {
        Callable<Void> resetting =
                () -> {
                    reset.run();
                    return null;
                };
        Harness.run(
                Map.of("check", Map.of(kind, check), "secrets", secrets, "sinks", List.of()),
                services -> {
                    CheckedConnector.Calls calls = connector.start(services, resetting, output);
                    return message -> calls.call((String) ((List<?>) message.get("call")).get(1));
                });
    }
}
