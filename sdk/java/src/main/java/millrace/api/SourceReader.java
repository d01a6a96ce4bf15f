package millrace.api;

import java.util.List;
import java.util.OptionalLong;

/**
 * A source of the application's own ({@code docs/connect/writing-connectors.md}). It may be killed
 * before or after any call, without a notice.
 */
public interface SourceReader<T> {
    /** Returns the names of all splits that there are now. One subtask reads each. */
    default List<String> splits() throws Exception {
        return List.of("");
    }

    /**
     * Reads the records after an offset, which is empty at the split's beginning. Checkpoints wait
     * for this call, so return {@link Polled#idle} instead of waiting for long.
     */
    Polled<T> poll(String split, String offset) throws Exception;

    /**
     * Reports that the records before an offset will not be asked for again. A notice may be lost,
     * and the next one then covers it.
     */
    default void checkpointed(String split, String offset) throws Exception {}

    /** Returns the number of records after an offset, if it is known. */
    default OptionalLong backlog(String split, String offset) throws Exception {
        return OptionalLong.empty();
    }

    /** Called about once a second between the other calls, for keepalives. */
    default void tick() throws Exception {}
}
