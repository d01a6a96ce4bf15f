package millrace.api;

/**
 * The argument of {@link CheckpointedFunction#snapshotState}. A snapshot has no checkpoint's ID.
 */
public interface FunctionSnapshotContext {}
