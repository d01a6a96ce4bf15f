package millrace.api;

import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.UnaryOperator;

/** Passes the host's calls on to a {@link SourceReader}. */
final class SourceCalls<T> extends ConnectorCalls<SourceReader<T>> {
    SourceCalls(ConnectorFactory<SourceReader<T>> factory, UnaryOperator<String> services) {
        super(factory, services);
    }

    @Override
    Object call(SourceReader<T> reader, String verb, List<?> input, Batch batch) throws Exception {
        String split = input.size() > 1 ? (String) input.get(1) : null;
        String offset = input.size() > 2 ? (String) input.get(2) : null;
        switch (verb) {
            case "splits" -> {
                return names(reader.splits(), "splits()");
            }
            case "poll" -> {
                return polled(reader.poll(split, offset));
            }
            case "backlog" -> {
                return backlog(reader.backlog(split, offset));
            }
            case "checkpointed" -> reader.checkpointed(split, offset);
            case "tick" -> reader.tick();
            default -> throw unknown(verb);
        }
        return null;
    }

    private static Object polled(Polled<?> polled) {
        returned(polled, "poll()", "Polled.idle() if there are no records");
        return Plan.fields(
                "records",
                new ArrayList<>(polled.records),
                "offset",
                polled.offset,
                "status",
                polled.status,
                "waitMs",
                polled.waitMs);
    }

    private static Long backlog(OptionalLong backlog) {
        String unknown = "OptionalLong.empty() if the number is not known";
        if (!returned(backlog, "backlog()", unknown).isPresent()) {
            return null;
        }
        if (backlog.getAsLong() < 0) {
            throw new IllegalStateException(
                    "backlog() has returned " + backlog.getAsLong() + ": return " + unknown);
        }
        return backlog.getAsLong();
    }
}
