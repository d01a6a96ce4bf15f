package millrace.api;

import java.util.Objects;

/** Names a side output. Flink's {@code new OutputTag<T>("id") {}} works too. */
public class OutputTag<T> {
    private final String id;

    public OutputTag(String id) {
        this.id = Objects.requireNonNull(id, "the id of an OutputTag");
    }

    public final String getId() {
        return id;
    }
}
