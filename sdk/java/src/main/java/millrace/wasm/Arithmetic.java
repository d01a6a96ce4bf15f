package millrace.wasm;

import org.apache.commons.math3.util.FastMath;
import org.teavm.interop.Import;

/**
 * The functions of Math that TeaVM takes from JavaScript or gets wrong, and division as the JVM
 * does it.
 */
public final class Arithmetic {
    private static final String MATH = "java.lang.Math";

    private Arithmetic() {}

    @Import(module = "instructions", name = "f64.nearest")
    private static native double nearest(double a);

    @Replaces(MATH)
    public static double rint(double a) {
        return nearest(a);
    }

    @Replaces(MATH)
    public static double sin(double a) {
        return FastMath.sin(a);
    }

    @Replaces(MATH)
    public static double cos(double a) {
        return FastMath.cos(a);
    }

    @Replaces(MATH)
    public static double tan(double a) {
        return FastMath.tan(a);
    }

    @Replaces(MATH)
    public static double asin(double a) {
        return FastMath.asin(a);
    }

    @Replaces(MATH)
    public static double acos(double a) {
        return FastMath.acos(a);
    }

    @Replaces(MATH)
    public static double atan(double a) {
        return FastMath.atan(a);
    }

    @Replaces(MATH)
    public static double atan2(double y, double x) {
        return FastMath.atan2(y, x);
    }

    @Replaces(MATH)
    public static double sinh(double a) {
        return FastMath.sinh(a);
    }

    @Replaces(MATH)
    public static double cosh(double a) {
        return FastMath.cosh(a);
    }

    @Replaces(MATH)
    public static double tanh(double a) {
        return FastMath.tanh(a);
    }

    @Replaces(MATH)
    public static double exp(double a) {
        return FastMath.exp(a);
    }

    @Replaces(MATH)
    public static double expm1(double a) {
        return FastMath.expm1(a);
    }

    @Replaces(MATH)
    public static double log(double a) {
        return FastMath.log(a);
    }

    @Replaces(MATH)
    public static double log10(double a) {
        return FastMath.log10(a);
    }

    @Replaces(MATH)
    public static double log1p(double a) {
        return FastMath.log1p(a);
    }

    @Replaces(MATH)
    public static double pow(double a, double b) {
        return FastMath.pow(a, b);
    }

    @Replaces(MATH)
    public static double cbrt(double a) {
        return FastMath.cbrt(a);
    }

    @Replaces(MATH)
    public static double hypot(double x, double y) {
        return FastMath.hypot(x, y);
    }

    /**
     * Decodes a table of FastMath, which the compiler has written with one character for each byte.
     */
    public static double[] table(String bytes) {
        double[] table = new double[bytes.length() / Double.BYTES];
        long bits = 0;
        for (int i = 0; i < bytes.length(); i++) {
            bits = bits << Byte.SIZE | bytes.charAt(i);
            table[i / Double.BYTES] = Double.longBitsToDouble(bits);
        }
        return table;
    }

    /** Decodes a table with two columns. */
    public static double[][] pairs(String bytes) {
        double[] table = table(bytes);
        double[][] pairs = new double[table.length / 2][];
        for (int i = 0; i < pairs.length; i++) {
            pairs[i] = new double[] {table[2 * i], table[2 * i + 1]};
        }
        return pairs;
    }

    /**
     * The operator % of doubles. Each subtraction is exact, where TeaVM's quotient would be
     * rounded.
     */
    @Replaces("org.teavm.backend.wasm.WasmRuntime")
    public static double remainder(double a, double b) {
        double rest = Math.abs(a);
        double divisor = Math.abs(b);
        if (!Double.isFinite(a) || !(divisor > 0)) {
            return Double.NaN;
        }
        double multiple = divisor;
        while (multiple + multiple <= rest) {
            multiple += multiple;
        }
        for (; rest >= divisor; multiple /= 2) {
            rest -= rest >= multiple ? multiple : 0;
        }
        return Double.doubleToRawLongBits(a) < 0 ? -1.0 * rest : rest;
    }

    @Replaces("org.teavm.backend.wasm.WasmRuntime")
    public static float remainder(float a, float b) {
        return (float) remainder((double) a, (double) b);
    }

    /** The remainder of the nearest quotient, which is the even one in a tie. */
    @Replaces(MATH)
    public static double IEEEremainder(double a, double b) {
        double divisor = Math.abs(b);
        double rest = Math.abs(a) % (2 * divisor);
        if (2 * rest > divisor) {
            rest -= divisor;
            rest -= 2 * rest >= divisor ? divisor : 0;
        }
        return Double.doubleToRawLongBits(a) < 0 ? negate(rest) : rest;
    }

    /** The compiler calls these two instead of the operator. */
    public static double negate(double a) {
        return Double.longBitsToDouble(Double.doubleToRawLongBits(a) ^ Long.MIN_VALUE);
    }

    public static float negate(float a) {
        return Float.intBitsToFloat(Float.floatToRawIntBits(a) ^ Integer.MIN_VALUE);
    }

    /**
     * The compiler calls these four instead of WebAssembly's instructions, which trap where Java
     * throws or wraps.
     */
    public static int divide(int a, int b) {
        return b == -1 ? -a : a / divisor(b);
    }

    public static long divide(long a, long b) {
        return b == -1 ? -a : a / divisor(b);
    }

    public static int modulo(int a, int b) {
        return a % divisor(b);
    }

    public static long modulo(long a, long b) {
        return a % divisor(b);
    }

    private static int divisor(int b) {
        return (int) divisor((long) b);
    }

    private static long divisor(long b) {
        if (b == 0) {
            throw new ArithmeticException("/ by zero");
        }
        return b;
    }
}
