package millrace.api;

import java.util.Objects;

/** Turns the contents of a window into records. */
public abstract class ProcessWindowFunction<I, O, K, W> {
    public abstract void process(K key, Context context, Iterable<I> elements, Collector<O> out)
            throws Exception;

    /** The context of a window. */
    public final class Context {
        private final W window;
        private final Batch batch;

        Context(W window, Batch batch) {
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
}
