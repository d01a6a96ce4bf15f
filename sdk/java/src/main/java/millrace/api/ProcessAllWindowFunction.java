package millrace.api;

import java.util.List;

/** Turns the contents of a window over all keys into records. */
public abstract class ProcessAllWindowFunction<I, O, W> extends RichFunction {
    public abstract void process(Context context, Iterable<I> elements, Collector<O> out)
            throws Exception;

    final void fire(Object key, W window, List<I> elements, Batch batch) throws Exception {
        process(new Context(window, batch), elements, batch.collector());
    }

    /** The context of a window. */
    public final class Context extends WindowContext<W> {
        Context(W window, Batch batch) {
            super(window, batch);
        }
    }
}
