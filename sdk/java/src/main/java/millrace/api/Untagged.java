package millrace.api;

import millrace.values.ValueReader;

/** Reads JSON as it is written: a tag stays a map, and a fraction keeps its digits. */
final class Untagged {
    /** The name of a tag's only field. */
    static final String MARKER = "\ufdd0";

    private Untagged() {}

    static Object read(String json) {
        // An object with two fields is no tag, and the map keeps the second.
        String field = "\"" + MARKER + "\":";
        return ValueReader.readUnrounded(json.replace("{" + field, "{" + field + "null," + field));
    }
}
