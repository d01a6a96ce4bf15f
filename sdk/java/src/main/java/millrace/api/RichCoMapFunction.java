package millrace.api;

/** A {@link CoMapFunction} that has state if its streams are keyed. */
public abstract class RichCoMapFunction<A, B, O> extends RichFunction
        implements CoMapFunction<A, B, O> {}
