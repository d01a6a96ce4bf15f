package millrace.wasm;

import java.text.DecimalFormat;
import java.text.DecimalFormatSymbols;
import java.text.NumberFormat;
import java.util.Locale;

/** Gives the JDK's formats of numbers the symbols and patterns of a locale. */
public final class NumberLocales {
    private static final String ADAPTER = "sun.util.locale.provider.LocaleProviderAdapter";
    private static final String RESOURCES = "sun.util.locale.provider.LocaleResources";
    private static final Table TABLE = new Table(table());

    /** The index of the pattern of whole numbers, after those of numbers, money and percentages. */
    private static final int WHOLE = 3;

    private NumberLocales() {}

    private static native String table();

    @StandsIn(ADAPTER)
    public static Object getAdapter(Class<?> provider, Locale locale) {
        return null;
    }

    @StandsIn(ADAPTER)
    public static Object getResourceBundleBased() {
        return null;
    }

    @StandsIn(ADAPTER)
    public static Locale getLocaleResources(Object adapter, Locale locale) {
        return locale;
    }

    @StandsIn(RESOURCES)
    public static Object[] getDecimalFormatSymbolsData(Locale locale) {
        String[] currency = TABLE.row("currency", locale);
        return new Object[] {TABLE.row("symbols", locale), currency[0], currency[1]};
    }

    @StandsIn(RESOURCES)
    public static String[] getNumberPatterns(Locale locale) {
        return TABLE.row("patterns", locale);
    }

    /** The symbols have their currency from the start. */
    @StandsIn("java.text.DecimalFormatSymbols")
    public static void initializeCurrency(DecimalFormatSymbols symbols, Locale locale) {}

    @Replaces("java.text.DecimalFormatSymbols")
    public static DecimalFormatSymbols getInstance(Locale locale) {
        return new DecimalFormatSymbols(locale);
    }

    @StandsIn("java.text.NumberFormat")
    public static NumberFormat getInstance(Locale locale, NumberFormat.Style compact, int kind) {
        if (compact != null) {
            throw new UnsupportedOperationException(
                    "WebAssembly has no compact formats of numbers: use a DecimalFormat");
        }
        DecimalFormat format =
                new DecimalFormat(
                        getNumberPatterns(locale)[Math.min(kind, WHOLE)], getInstance(locale));
        format.setParseIntegerOnly(kind >= WHOLE);
        return format;
    }
}
