package millrace.api;

/** A {@link FilterFunction} that has state if its stream is keyed. */
public abstract class RichFilterFunction<T> extends RichFunction implements FilterFunction<T> {}
