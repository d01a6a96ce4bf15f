package millrace.api;

/** A {@link FlatMapFunction} that has state if its stream is keyed. */
public abstract class RichFlatMapFunction<T, O> extends RichFunction
        implements FlatMapFunction<T, O> {}
