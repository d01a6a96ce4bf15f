package millrace.api;

import java.util.Objects;

/** What a window function knows about its window. */
public abstract class WindowContext<W> {
    private final W window;
    private final Batch batch;

    WindowContext(W window, Batch batch) {
        this.window = window;
        this.batch = batch;
    }

    public W window() {
        return window;
    }

    /** Emits a record to a side output. */
    public <X> void output(OutputTag<X> tag, X value) {
        batch.emit(value, Objects.requireNonNull(tag));
    }
}
