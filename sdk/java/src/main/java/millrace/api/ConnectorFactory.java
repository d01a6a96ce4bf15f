package millrace.api;

/**
 * Creates a {@link SinkWriter} or a {@link SourceReader}. It runs for each attempt of a subtask,
 * and to list a source's splits, but never while {@code main} describes the job.
 */
@FunctionalInterface
public interface ConnectorFactory<C> {
    C open(ConnectorContext context) throws Exception;
}
