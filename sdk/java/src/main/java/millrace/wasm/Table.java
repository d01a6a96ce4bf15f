package millrace.wasm;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/**
 * Rows that the compiler has written as one text. Each begins with a line break and its key, and
 * each of its fields with a tab.
 */
final class Table {
    private final String text;
    private final Map<String, String[]> found = new HashMap<>();

    Table(String text) {
        this.text = text + "\n";
    }

    /** Returns the fields of a row, or null. */
    String[] row(String key) {
        return found.computeIfAbsent(key, this::search);
    }

    /** Returns the fields of a locale's row. */
    String[] row(String key, Locale locale) {
        String[] row = row(key + " " + locale);
        if (row == null) {
            throw new UnsupportedOperationException(
                    "WebAssembly has no formats for the locale "
                            + locale
                            + ": use a constant of Locale, such as Locale.ROOT");
        }
        return row;
    }

    private String[] search(String key) {
        int start = text.indexOf("\n" + key + "\t");
        if (start < 0) {
            return null;
        }
        List<String> fields = new ArrayList<>();
        start += key.length() + 2;
        for (int at = start; text.charAt(start - 1) != '\n'; at++) {
            if (text.charAt(at) == '\t' || text.charAt(at) == '\n') {
                fields.add(text.substring(start, at));
                start = at + 1;
            }
        }
        return fields.toArray(new String[0]);
    }
}
