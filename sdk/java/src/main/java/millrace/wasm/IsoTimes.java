package millrace.wasm;

import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.OffsetDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;

/**
 * Parses the usual forms of ISO 8601 directly, because the JDK's formatters are slow without a JIT
 * compiler. They still get every other text, and report all errors.
 */
public final class IsoTimes {
    /** In a layout, a zero stands for any digit. */
    private static final String LOCAL_LAYOUT = "0000-00-00T00:00:00.000000000";

    private static final String OFFSET_LAYOUT = "00:00";
    private static final int SECONDS_END = 19;
    private static final int FRACTION_START = 20;

    private IsoTimes() {}

    /** Each method needs its own class, since they differ only in their result. */
    public static final class OfInstant {
        private OfInstant() {}

        @Replaces("java.time.Instant")
        public static Instant parse(CharSequence text) {
            OffsetDateTime time = withOffset(text.toString());
            if (time == null) {
                return DateTimeFormatter.ISO_INSTANT.parse(text, Instant::from);
            }
            return time.toInstant();
        }
    }

    public static final class OfOffsetDateTime {
        private OfOffsetDateTime() {}

        @Replaces("java.time.OffsetDateTime")
        public static OffsetDateTime parse(CharSequence text) {
            OffsetDateTime time = withOffset(text.toString());
            if (time == null) {
                return OffsetDateTime.parse(text, DateTimeFormatter.ISO_OFFSET_DATE_TIME);
            }
            return time;
        }
    }

    public static final class OfLocalDateTime {
        private OfLocalDateTime() {}

        @Replaces("java.time.LocalDateTime")
        public static LocalDateTime parse(CharSequence text) {
            LocalDateTime time = local(text.toString(), text.length());
            if (time == null) {
                return LocalDateTime.parse(text, DateTimeFormatter.ISO_LOCAL_DATE_TIME);
            }
            return time;
        }
    }

    /** Parses a time that ends with Z or an offset such as +01:00, or returns null. */
    private static OffsetDateTime withOffset(String text) {
        int end = text.length();
        if (end <= SECONDS_END) {
            return null;
        }

        boolean isUtc = text.charAt(end - 1) == 'Z';
        int offsetStart = isUtc ? end - 1 : end - 1 - OFFSET_LAYOUT.length();
        ZoneOffset offset = isUtc ? ZoneOffset.UTC : offset(text, offsetStart);
        LocalDateTime local = local(text, offsetStart);
        return offset == null || local == null ? null : OffsetDateTime.of(local, offset);
    }

    private static ZoneOffset offset(String text, int start) {
        if (!hasLayout(text, start + 1, text.length(), OFFSET_LAYOUT)) {
            return null;
        }
        try {
            return ZoneOffset.of(text.substring(start));
        } catch (DateTimeException invalid) {
            return null;
        }
    }

    /** Parses the date and time before {@code end}, or returns null. */
    private static LocalDateTime local(String text, int end) {
        boolean hasFraction = end > FRACTION_START && end <= LOCAL_LAYOUT.length();
        if ((end != SECONDS_END && !hasFraction) || !hasLayout(text, 0, end, LOCAL_LAYOUT)) {
            return null;
        }

        int nanos = number(text, FRACTION_START, end);
        for (int missing = LOCAL_LAYOUT.length() - end; missing > 0; missing--) {
            nanos *= 10;
        }
        try {
            return LocalDateTime.of(
                    number(text, 0, 4),
                    number(text, 5, 7),
                    number(text, 8, 10),
                    number(text, 11, 13),
                    number(text, 14, 16),
                    number(text, 17, SECONDS_END),
                    nanos);
        } catch (DateTimeException outOfRange) {
            return null;
        }
    }

    private static boolean hasLayout(String text, int start, int end, String layout) {
        char[] letters = Strings.of(text);
        char[] pattern = Strings.of(layout);
        for (int at = start; at < end; at++) {
            char c = letters[at];
            char expected = pattern[at - start];
            boolean fits = expected == '0' ? c >= '0' && c <= '9' : c == expected;
            if (!fits) {
                return false;
            }
        }
        return true;
    }

    private static int number(String text, int start, int end) {
        char[] digits = Strings.of(text);
        int number = 0;
        for (int at = start; at < end; at++) {
            number = number * 10 + digits[at] - '0';
        }
        return number;
    }
}
