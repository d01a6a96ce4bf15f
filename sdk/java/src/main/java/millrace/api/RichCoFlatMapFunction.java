package millrace.api;

/** A {@link CoFlatMapFunction} that has state if its streams are keyed. */
public abstract class RichCoFlatMapFunction<A, B, O> extends RichFunction
        implements CoFlatMapFunction<A, B, O> {}
