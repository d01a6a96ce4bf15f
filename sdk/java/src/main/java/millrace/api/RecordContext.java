package millrace.api;

import java.util.Objects;

/** What every process function knows about its record. */
public abstract class RecordContext {
    final Scope scope;

    RecordContext(Scope scope) {
        this.scope = scope;
    }

    /** Returns the record's event time, or null. */
    public Long timestamp() {
        return scope.timestamp;
    }

    /** Emits a record to a side output. */
    public <X> void output(OutputTag<X> tag, X value) {
        scope.batch.emit(value, Objects.requireNonNull(tag));
    }
}
