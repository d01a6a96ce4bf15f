package millrace.api;

/** The result of a look-up. {@code input} is the record as text or as untyped JSON. */
public record Answer(Object input, int status, String body) {}
