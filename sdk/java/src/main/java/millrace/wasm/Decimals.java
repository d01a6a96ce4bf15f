package millrace.wasm;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.math.RoundingMode;

/**
 * Parses floating-point numbers with correct rounding. TeaVM's parser is sometimes off by one in
 * the last place.
 */
public final class Decimals {
    /** Whole numbers with this many digits are exact as doubles, and so are their powers of ten. */
    private static final int EXACT_DIGITS = 15;

    /** Beyond this power of ten, every double is zero or infinite. */
    private static final int MAGNITUDE_MAX = 330;

    private Decimals() {}

    @Replaces("java.lang.Double")
    public static double parseDouble(String text) {
        double quick = parseShort(text);
        return Double.isNaN(quick)
                ? Double.longBitsToDouble(parse(text, Double.SIZE, 53, -1074))
                : quick;
    }

    @Replaces("java.lang.Float")
    public static float parseFloat(String text) {
        return Float.intBitsToFloat((int) parse(text, Float.SIZE, 24, -149));
    }

    /** Parses a few digits with one exact division. Returns NaN for any other text. */
    private static double parseShort(String text) {
        boolean isNegative = text.startsWith("-");
        long digits = 0;
        int count = 0;
        double divisor = 0;
        for (int i = isNegative ? 1 : 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (c == '.' && divisor == 0) {
                divisor = 1;
            } else if (c >= '0' && c <= '9' && ++count <= EXACT_DIGITS) {
                digits = digits * 10 + (c - '0');
                divisor *= 10;
            } else {
                return Double.NaN;
            }
        }
        return count == 0 ? Double.NaN : digits / Math.max(divisor, 1) * (isNegative ? -1 : 1);
    }

    /**
     * Returns the bits of a number with this many bits and significant bits, whose smallest step is
     * 2 ^ stepMin.
     */
    private static long parse(String given, int size, int precision, int stepMin) {
        String text = given.trim();
        long sign = text.startsWith("-") ? 1L << size - 1 : 0;
        long infinity = (1L << size - precision) - 1 << precision - 1;
        String word = text.startsWith("-") || text.startsWith("+") ? text.substring(1) : text;
        if (word.equals("NaN") || word.equals("Infinity")) {
            return word.equals("NaN") ? infinity | 1L << precision - 2 : sign | infinity;
        }
        boolean hasSuffix = !text.isEmpty() && "dDfF".indexOf(text.charAt(text.length() - 1)) >= 0;
        BigDecimal number;
        try {
            number = new BigDecimal(hasSuffix ? text.substring(0, text.length() - 1) : text).abs();
        } catch (RuntimeException error) {
            throw new NumberFormatException("For input string: \"" + given + "\"");
        }
        long magnitude = (long) number.precision() - number.scale();
        if (number.signum() == 0 || magnitude < -MAGNITUDE_MAX) {
            return sign;
        }
        return sign
                | (magnitude > MAGNITUDE_MAX
                        ? infinity
                        : nearest(number, precision, stepMin, infinity));
    }

    private static long nearest(BigDecimal number, int precision, int stepMin, long infinity) {
        BigInteger above =
                number.unscaledValue().multiply(BigInteger.TEN.pow(Math.max(-number.scale(), 0)));
        BigInteger below = BigInteger.TEN.pow(Math.max(number.scale(), 0));
        // The estimate of the step is right or one too small.
        for (int step = Math.max(above.bitLength() - below.bitLength() - precision, stepMin);
                ;
                step++) {
            BigInteger divisor = below.shiftLeft(Math.max(step, 0));
            BigInteger[] division = above.shiftLeft(Math.max(-step, 0)).divideAndRemainder(divisor);
            if (division[0].bitLength() <= precision) {
                long steps = division[0].longValue();
                int half = division[1].shiftLeft(1).compareTo(divisor);
                steps += half > 0 ? 1 : half == 0 ? steps & 1 : 0;
                // The leading bit of the steps adds one to the exponent's field.
                long exponent = Math.min(step - stepMin, (infinity >> precision - 1) - 1);
                return Math.min((exponent << precision - 1) + steps, infinity);
            }
        }
    }

    /**
     * The compiler makes {@code String.format} call this for {@code %f}, where TeaVM would round to
     * even and cut digits.
     */
    public static String format(java.text.DecimalFormat format, Object number) {
        format.setRoundingMode(RoundingMode.HALF_UP);
        format.setMaximumIntegerDigits(Integer.MAX_VALUE);
        return format.format(number);
    }
}
