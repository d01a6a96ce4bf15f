package millrace.api;

import java.util.List;

/**
 * A sink of the application's own ({@code docs/connect/writing-connectors.md}). With {@link #write}
 * alone it delivers at least once. It may be killed before or after any call, without a notice.
 */
public interface SinkWriter<T> {
    /**
     * Adds records to a transaction, which begins with its first records. Its name has at most 64
     * letters, digits and hyphens, and is never used twice.
     */
    void write(String transaction, List<T> records) throws Exception;

    /** Makes a transaction durable, but not visible. {@link #commit} gets the result. */
    default String prepare(String transaction) throws Exception {
        return "";
    }

    /**
     * Makes a prepared transaction visible, after its checkpoint. The call may be repeated, also in
     * another subtask or job, and must then change nothing.
     */
    default void commit(String transaction, String prepared) throws Exception {}

    /** Returns the uncommitted transactions that the target holds, whoever has written them. */
    default List<String> recover() throws Exception {
        return List.of();
    }

    /** Discards an uncommitted transaction. The call may be repeated. */
    default void abort(String transaction) throws Exception {}

    /** Called about once a second between the other calls, for keepalives. */
    default void tick() throws Exception {}
}
