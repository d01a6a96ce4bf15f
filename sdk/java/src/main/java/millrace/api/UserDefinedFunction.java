package millrace.api;

/** A function for SQL ({@code docs/sql/user-functions.md}). It must be deterministic. */
public abstract class UserDefinedFunction {
    UserDefinedFunction() {}

    /** Runs before the first call in each instance. */
    public void open(FunctionContext context) throws Exception {}
}
