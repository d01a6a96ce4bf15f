package millrace.api;

/** The argument of {@link UserDefinedFunction#open}. It is empty. */
public interface FunctionContext {}
