package millrace.wasm;

import java.util.Locale;
import java.util.TimeZone;

/** Gives {@code java.time} the English names of time zones. */
public final class ZoneNames {
    private static final String NAMES = "sun.util.locale.provider.TimeZoneNameUtility";

    /** The long and the short name of standard time, of summer time, and of both. */
    private static final Table TABLE = new Table(table());

    private ZoneNames() {}

    private static native String table();

    /** Returns the zone and its names, or null. */
    @StandsIn(NAMES)
    public static String[] retrieveDisplayNames(String zone, Locale locale) {
        if (!locale.equals(Locale.US) && !locale.equals(Locale.ENGLISH)) {
            throw new UnsupportedOperationException(
                    "WebAssembly has the names of time zones only for Locale.US and"
                            + " Locale.ENGLISH: use one of these, or the pattern VV or XXX");
        }
        String[] names = TABLE.row(zone);
        return names == null
                ? null
                : new String[] {zone, names[0], names[1], names[2], names[3], names[4], names[5]};
    }

    @StandsIn(NAMES)
    public static String retrieveGenericDisplayName(String zone, int style, Locale locale) {
        return TABLE.row(zone)[style == TimeZone.LONG ? 4 : 5];
    }
}
