package millrace.wasm;

import java.time.DayOfWeek;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.chrono.Chronology;
import java.time.chrono.IsoChronology;
import java.time.format.DateTimeFormatter;
import java.time.format.FormatStyle;
import java.time.format.TextStyle;
import java.util.Calendar;
import java.util.Date;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** Gives {@code java.time} the names, patterns and weeks of a locale. */
public final class DateLocales {
    private static final String CALENDARS = "sun.util.locale.provider.CalendarDataUtility";
    private static final Table TABLE = new Table(table());

    /** Calendar's numbers of the styles, in the order of {@link TextStyle}. */
    private static final List<Integer> STYLES =
            List.of(
                    Calendar.LONG_FORMAT,
                    Calendar.LONG_STANDALONE,
                    Calendar.SHORT_FORMAT,
                    Calendar.SHORT_STANDALONE,
                    Calendar.NARROW_FORMAT,
                    Calendar.NARROW_STANDALONE);

    private DateLocales() {}

    private static native String table();

    @StandsIn(CALENDARS)
    public static int retrieveFirstDayOfWeek(Locale locale) {
        return fromSunday(DayOfWeek.valueOf(TABLE.row("week", locale)[0]).ordinal());
    }

    @StandsIn(CALENDARS)
    public static int retrieveMinimalDaysInFirstWeek(Locale locale) {
        return Integer.parseInt(TABLE.row("week", locale)[1]);
    }

    @StandsIn(CALENDARS)
    public static String retrieveJavaTimeFieldValueName(
            String calendar, int field, int value, int style, Locale locale) {
        String[] names = names(calendar, field, style, locale);
        if (field == Calendar.AM_PM && value >= names.length) {
            throw lacks("periods of the day");
        }
        return names[field == Calendar.DAY_OF_WEEK ? (value + 5) % 7 : value];
    }

    @StandsIn(CALENDARS)
    public static Map<String, Integer> retrieveJavaTimeFieldValueNames(
            String calendar, int field, int style, Locale locale) {
        String[] names = names(calendar, field, style, locale);
        Map<String, Integer> values = new HashMap<>();
        for (int i = 0; i < names.length; i++) {
            values.put(names[i], field == Calendar.DAY_OF_WEEK ? fromSunday(i) : i);
        }
        return values;
    }

    @StandsIn("java.time.format.DateTimeTextProvider")
    public static Object getLocalizedResource(String key, Locale locale) {
        if (!key.contains("Quarter")) {
            throw lacks(key);
        }
        int style = key.endsWith("Names") ? 0 : key.endsWith("Abbreviations") ? 2 : 4;
        return TABLE.row("QuarterOfYear " + (style + (key.contains("standalone") ? 1 : 0)), locale);
    }

    @Replaces("java.time.format.DateTimeFormatterBuilder")
    public static String getLocalizedDateTimePattern(
            FormatStyle date, FormatStyle time, Chronology calendar, Locale locale) {
        if (calendar != IsoChronology.INSTANCE) {
            throw lacks("the calendar " + calendar);
        }
        return TABLE.row(date + " " + time, locale)[0];
    }

    private static String[] names(String calendar, int field, int style, Locale locale) {
        if (!calendar.equals("gregory")) {
            throw lacks("the calendar " + calendar);
        }
        String name =
                switch (field) {
                    case Calendar.ERA -> "Era";
                    case Calendar.MONTH -> "MonthOfYear";
                    case Calendar.DAY_OF_WEEK -> "DayOfWeek";
                    default -> "AmPmOfDay";
                };
        return TABLE.row(name + " " + STYLES.indexOf(style), locale);
    }

    /** Turns days since Monday into Calendar's number of the day. */
    private static int fromSunday(int day) {
        return (day + 1) % 7 + 1;
    }

    private static UnsupportedOperationException lacks(String what) {
        return new UnsupportedOperationException(
                "WebAssembly has no texts for " + what + ": use another pattern");
    }

    /** {@code Properties.store} writes the time. */
    @StandsIn("java.util.Date")
    public static String toString(Date date) {
        return DateTimeFormatter.ofPattern("EEE MMM dd HH:mm:ss 'UTC' yyyy", Locale.US)
                .format(Instant.ofEpochMilli(date.getTime()).atOffset(ZoneOffset.UTC));
    }
}
