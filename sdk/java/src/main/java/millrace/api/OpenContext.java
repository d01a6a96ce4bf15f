package millrace.api;

/** The argument of {@link RichFunction#open}. It is empty, as in Flink. */
public interface OpenContext {}
