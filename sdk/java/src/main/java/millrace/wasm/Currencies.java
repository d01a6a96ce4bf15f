package millrace.wasm;

import java.util.Currency;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;

/** Gives Currency the data that the JDK would read from a file. */
public final class Currencies {
    private static final String CURRENCY = "java.util.Currency";
    private static final Table TABLE = new Table(table());

    /** Currencies are compared by identity. */
    private static final Map<String, Currency> KNOWN = new HashMap<>();

    private Currencies() {}

    private static native String table();

    /** The compiler makes this call the private constructor. */
    private static native Currency create(String code, int digits, int number);

    @Replaces(CURRENCY)
    public static Currency getInstance(String code) {
        String[] row = row("currency", code);
        return KNOWN.computeIfAbsent(
                code, key -> create(code, Integer.parseInt(row[0]), Integer.parseInt(row[1])));
    }

    @Replaces(CURRENCY)
    public static Currency getInstance(Locale locale) {
        String code = row("country", locale.getCountry())[0];
        return code.isEmpty() ? null : getInstance(code);
    }

    private static String[] row(String kind, String code) {
        String[] row = TABLE.row(kind.concat(" ").concat(code));
        if (row == null) {
            throw new IllegalArgumentException("no " + kind + " has the code \"" + code + "\"");
        }
        return row;
    }
}
