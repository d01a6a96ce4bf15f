package millrace.api;

/**
 * A function whose fields are kept in operator state, which belongs to a subtask and not to a key.
 */
public interface CheckpointedFunction {
    /** Writes the fields to the states. It runs after each batch of records, so keep them small. */
    void snapshotState(FunctionSnapshotContext context) throws Exception;

    /**
     * Asks for all states, and fills the fields from them. It runs before {@code open()}, when the
     * subtask gets its first record.
     */
    void initializeState(FunctionInitializationContext context) throws Exception;
}
