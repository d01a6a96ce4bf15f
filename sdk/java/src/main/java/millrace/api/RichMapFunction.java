package millrace.api;

/** A {@link MapFunction} that has state if its stream is keyed. */
public abstract class RichMapFunction<T, O> extends RichFunction implements MapFunction<T, O> {}
