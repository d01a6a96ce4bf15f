package millrace.api;

import java.util.Map;

/** A request for each record, by the operator {@code http-lookup}. */
public final class HttpLookup {
    final String records;
    final Map<String, Object> options;

    private HttpLookup(String records, String url) {
        this.records = records;
        options = Plan.fields("url", url);
    }

    /** For strings: {@code {}} in the URL stands for the record. */
    public static HttpLookup ofText(String url) {
        return new HttpLookup("text", url);
    }

    /** For objects: {@code {name}} in the URL stands for a field. */
    public static HttpLookup ofJson(String url) {
        return new HttpLookup("json", url);
    }

    /** Sets an option of {@code docs/connect/connectors.md}. */
    public HttpLookup option(String name, Object value) {
        options.put(name, value);
        return this;
    }
}
