package millrace.wasm;

import java.math.BigDecimal;
import java.math.RoundingMode;
import java.time.Duration;
import java.time.Period;
import java.time.format.DateTimeParseException;
import java.util.Arrays;

/**
 * Parses durations and periods of ISO 8601. TeaVM's parsers refuse the digit 9 and misread
 * fractions.
 */
public final class Amounts {
    private Amounts() {}

    @Replaces("java.time.Duration")
    public static Duration parse(CharSequence text) {
        BigDecimal[] parts = parts(text, "DTHMS");
        long[] unitSeconds = {86_400, 0, 3600, 60, 1};
        BigDecimal seconds = BigDecimal.ZERO;
        for (int i = 0; i < parts.length; i++) {
            seconds = seconds.add(parts[i].multiply(BigDecimal.valueOf(unitSeconds[i])));
        }
        BigDecimal whole = seconds.setScale(0, RoundingMode.FLOOR);
        return Duration.ofSeconds(
                whole.longValueExact(), seconds.subtract(whole).movePointRight(9).longValueExact());
    }

    /**
     * Returns the number before each unit, or zero. Units follow their order, and those after a T
     * need it.
     */
    private static BigDecimal[] parts(CharSequence given, String units) {
        String text = given.toString().toUpperCase();
        BigDecimal[] parts = new BigDecimal[units.length()];
        Arrays.fill(parts, BigDecimal.ZERO);
        int start = text.startsWith("-P") || text.startsWith("+P") ? 2 : 1;
        int time = units.indexOf('T');
        int next = 0;
        boolean isValid =
                text.startsWith("P", start - 1) && text.length() > start && !text.endsWith("T");
        for (int at = start; isValid && at < text.length(); at++) {
            if (text.charAt(at) < 'A') {
                continue;
            }
            int unit = units.indexOf(text.charAt(at), next);
            String number = text.substring(start, at).replace(',', '.');
            isValid =
                    unit >= 0
                            && (unit == time) == number.isEmpty()
                            && (unit <= time || next > time)
                            && (text.charAt(at) == 'S' || !number.contains("."));
            try {
                if (isValid && unit != time) {
                    parts[unit] =
                            text.startsWith("-")
                                    ? new BigDecimal(number).negate()
                                    : new BigDecimal(number);
                }
            } catch (NumberFormatException error) {
                isValid = false;
            }
            next = unit + 1;
            start = at + 1;
        }
        if (!isValid || start != text.length()) {
            throw new DateTimeParseException(
                    "Text is no amount of time in ISO 8601: " + given, given, 0);
        }
        return parts;
    }

    /** A class of its own, since both methods have the same name and parameters. */
    public static final class Periods {
        private Periods() {}

        @Replaces("java.time.Period")
        public static Period parse(CharSequence text) {
            BigDecimal[] parts = parts(text, "YMWD");
            BigDecimal days = parts[2].multiply(BigDecimal.valueOf(7)).add(parts[3]);
            return Period.of(
                    parts[0].intValueExact(), parts[1].intValueExact(), days.intValueExact());
        }
    }
}
