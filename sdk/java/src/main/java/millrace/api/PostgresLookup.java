package millrace.api;

import java.util.List;
import java.util.Map;

/** The rows of a PostgreSQL table for each record, by the operator {@code postgres-lookup}. */
public final class PostgresLookup {
    final Map<String, Object> options;

    private PostgresLookup(Map<String, Object> options) {
        this.options = options;
    }

    /** Searches by the columns of {@code key}, for the record's fields with the same names. */
    public static PostgresLookup of(String url, String table, String... key) {
        if (key.length == 0) {
            throw new IllegalArgumentException("the key is empty: name the columns to search by");
        }
        return new PostgresLookup(Plan.fields("url", url, "table", table, "key", List.of(key)));
    }

    /** Names other fields for the key's values. {@code a.b} is a field within a field. */
    public PostgresLookup fields(String... fields) {
        return option("fields", List.of(fields));
    }

    /** Names the secret that has the user's password. */
    public PostgresLookup passwordSecret(String name) {
        return option("password", Map.of("secret", name));
    }

    /** Sets an option of {@code docs/connect/connectors.md}. */
    public PostgresLookup option(String name, Object value) {
        options.put(name, value);
        return this;
    }
}
