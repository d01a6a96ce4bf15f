package millrace.wasm;

import java.util.Locale;

/**
 * The blocks for {@code \p{InGreek}} and the like. The JDK's class would add a thousand constants
 * to every component that has a regular expression.
 */
public final class UnicodeBlocks {
    private static final Table RANGES = new Table(table());

    private UnicodeBlocks() {}

    private static native String table();

    /** Returns the first and the last code point of a block, or null if the name is unknown. */
    public static int[] range(String name) {
        String[] row = RANGES.row(name.toUpperCase(Locale.ROOT));
        return row == null ? null : new int[] {Integer.parseInt(row[0]), Integer.parseInt(row[1])};
    }
}
