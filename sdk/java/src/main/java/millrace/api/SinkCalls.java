package millrace.api;

import java.util.ArrayList;
import java.util.List;
import java.util.function.UnaryOperator;

/** Passes the host's calls on to a {@link SinkWriter}. */
final class SinkCalls<T> extends ConnectorCalls<SinkWriter<T>> {
    private final Format<T> format;

    SinkCalls(
            Format<T> format,
            ConnectorFactory<SinkWriter<T>> factory,
            UnaryOperator<String> services) {
        super(factory, services);
        this.format = format;
    }

    @Override
    Object call(SinkWriter<T> writer, String verb, List<?> input, Batch batch) throws Exception {
        String transaction = input.size() > 1 ? (String) input.get(1) : null;
        switch (verb) {
            case "write" -> writer.write(transaction, records((List<?>) input.get(2), batch));
            case "prepare" -> {
                String prepared = writer.prepare(transaction);
                return prepared == null ? "" : prepared;
            }
            case "commit" -> writer.commit(transaction, (String) input.get(2));
            case "recover" -> {
                return names(writer.recover(), "recover()");
            }
            case "abort" -> writer.abort(transaction);
            case "tick" -> writer.tick();
            default -> throw unknown(verb);
        }
        return null;
    }

    /** The records come from another instance in the sink's format, without their classes. */
    private List<T> records(List<?> rows, Batch batch) {
        List<T> records = new ArrayList<>(rows.size());
        for (Object row : rows) {
            batch.record = row;
            records.add(format.read(row));
        }
        batch.record = null;
        return records;
    }
}
