package millrace.wasm;

/**
 * {@code StrictMath.log}, which {@code Random.nextGaussian} needs and JDK 17 has only as native
 * code. Java prescribes the bits that fdlibm gives, and so its polynomial and its order of steps.
 */
public final class Logarithm {
    private static final double LN_2_HIGH = 0x1.62e42feep-1;
    private static final double LN_2_LOW = 0x1.a39ef35793c76p-33;
    private static final double[] ODD = {
        0x1.2f112df3e5244p-3, 0x1.7466496cb03dep-3, 0x1.2492494229359p-2, 0x1.5555555555593p-1
    };
    private static final double[] EVEN = {
        0x1.39a09d078c69fp-3, 0x1.c71c51d8e78afp-3, 0x1.999999997fa04p-2
    };

    private Logarithm() {}

    @Replaces("java.lang.StrictMath")
    public static double log(double x) {
        if (!(x > 0 && x < Double.POSITIVE_INFINITY)) {
            return x == 0 ? Double.NEGATIVE_INFINITY : x < 0 ? Double.NaN : x;
        }
        boolean isTiny = x < Double.MIN_NORMAL;
        long bits = Double.doubleToRawLongBits(isTiny ? x * 0x1p54 : x);
        int leading = (int) (bits >> 32) & 0xfffff;
        // x is 2^power * (1 + rest), where 1 + rest is between the roots of a half and of two.
        int halved = leading >= 0x6a09c ? 1 : 0;
        double power = (bits >> 52) - 1023 - (isTiny ? 54 : 0) + halved;
        double rest = Double.longBitsToDouble(bits & (1L << 52) - 1 | 1023L - halved << 52) - 1;
        double loss;
        if ((leading + 2 & 0xfffff) < 3) {
            loss = rest * rest * (0.5 - 1.0 / 3 * rest) - power * LN_2_LOW;
        } else {
            double ratio = rest / (2 + rest);
            double square = ratio * ratio;
            double fourth = square * square;
            double series = square * polynomial(ODD, fourth) + fourth * polynomial(EVEN, fourth);
            double half = 0.5 * rest * rest;
            loss =
                    leading >= 0x6147a && leading <= 0x6b851
                            ? half - (ratio * (half + series) + power * LN_2_LOW)
                            : ratio * (rest - series) - power * LN_2_LOW;
        }
        return power * LN_2_HIGH - (loss - rest);
    }

    private static double polynomial(double[] factors, double x) {
        double sum = 0;
        for (double factor : factors) {
            sum = factor + x * sum;
        }
        return sum;
    }
}
