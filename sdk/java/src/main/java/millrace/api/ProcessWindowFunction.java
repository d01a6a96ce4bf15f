package millrace.api;

import java.util.List;

/** Turns the contents of a window into records. */
public abstract class ProcessWindowFunction<I, O, K, W> extends RichFunction {
    public abstract void process(K key, Context context, Iterable<I> elements, Collector<O> out)
            throws Exception;

    final void fire(K key, W window, List<I> elements, Batch batch) throws Exception {
        process(key, new Context(window, batch), elements, batch.collector());
    }

    /** The context of a window. */
    public final class Context extends WindowContext<W> {
        Context(W window, Batch batch) {
            super(window, batch);
        }
    }
}
