package millrace.api;

import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;

/** Tells a connector where it runs, and gives it secrets and connections. */
public final class ConnectorContext {
    private static final int PORT_MAX = 65535;

    private final Map<?, ?> fields;
    private final UnaryOperator<String> services;

    ConnectorContext(Map<?, ?> fields, UnaryOperator<String> services) {
        this.fields = fields;
        this.services = services;
    }

    /** Returns the index of the subtask, from 0. */
    public int subtask() {
        return ((Long) fields.get("subtask")).intValue();
    }

    /** Returns the number of subtasks. */
    public int parallelism() {
        return ((Long) fields.get("parallelism")).intValue();
    }

    /** Rises with each start of the subtask, so that a target can fence earlier attempts. */
    public long attempt() {
        return (Long) fields.get("attempt");
    }

    /** Returns whether the job takes periodic checkpoints. */
    public boolean isCheckpointed() {
        return (Boolean) fields.get("checkpointed");
    }

    /** Returns the current value of a secret that the connector lists in {@code secrets()}. */
    public String secret(String name) throws IOException {
        return (String) request("secret", name);
    }

    /** Connects by TCP. On a cluster, the host and port have to be granted to the tenant. */
    public Connection connect(String host, int port) throws IOException {
        if (port < 1 || port > PORT_MAX) {
            throw new IllegalArgumentException(
                    "a port is between 1 and " + PORT_MAX + ", but is " + port);
        }
        return new Connection(this::request, request("connect", List.of(host, port)));
    }

    private Object request(String operation, Object arguments) throws IOException {
        String request = ValueWriter.text(Map.of(operation, arguments), ValueWriter.Mode.PLAIN);
        try {
            return ValueReader.read(services.apply(request));
        } catch (IllegalStateException refusal) {
            throw new IOException(refusal.getMessage());
        }
    }
}
