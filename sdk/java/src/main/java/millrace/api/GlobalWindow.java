package millrace.api;

/** The one window that has all records of a key. */
public record GlobalWindow() {}
