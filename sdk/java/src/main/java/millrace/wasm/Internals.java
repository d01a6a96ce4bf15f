package millrace.wasm;

import java.math.BigInteger;
import java.nio.charset.Charset;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Locale;

/** What the JDK's classes ask of the JVM, and of those classes that remain TeaVM's. */
public final class Internals {
    private static final String SECRETS = "jdk.internal.access.SharedSecrets";
    private static final String LANG = "jdk.internal.access.JavaLangAccess";
    private static final String LISTS = "jdk.internal.access.JavaUtilCollectionAccess";
    private static final String UNSAFE = "jdk.internal.misc.Unsafe";
    private static final String ARCHIVE = "jdk.internal.misc.CDS";
    private static final String ARRAYS = "jdk.internal.util.ArraysSupport";
    private static final String FORKED = "java.math.BigInteger$RecursiveOp";
    private static final String LOCALE = "java.util.Locale";

    private Internals() {}

    @StandsIn(SECRETS)
    public static Object getJavaLangAccess() {
        return null;
    }

    @StandsIn(SECRETS)
    public static Object getJavaUtilCollectionAccess() {
        return null;
    }

    @StandsIn(SECRETS)
    public static void setJavaUtilCollectionAccess(Object access) {}

    @StandsIn(LANG)
    public static Object getEnumConstantsShared(Object access, Class<?> type) {
        return type.getEnumConstants();
    }

    @StandsIn(LANG)
    public static String newStringNoRepl(Object access, byte[] bytes, Charset charset) {
        return new String(bytes, charset);
    }

    @StandsIn(LANG)
    public static String uncheckedNewStringNoRepl(Object access, byte[] bytes, Charset charset) {
        return new String(bytes, charset);
    }

    @StandsIn(LANG)
    public static String join(
            Object access, String prefix, String suffix, String between, String[] parts, int size) {
        StringBuilder text = new StringBuilder(prefix);
        for (int i = 0; i < size; i++) {
            text.append(i == 0 ? "" : between).append(parts[i]);
        }
        return text.append(suffix).toString();
    }

    /** The JDK's method needs regular expressions, which every component would then contain. */
    @StandsIn("jdk.internal.math.FloatingDecimal")
    public static Object parseHexString(String text) {
        if (text.indexOf('p') < 0 && text.indexOf('P') < 0) {
            throw new NumberFormatException("For input string: \"" + text + "\"");
        }
        throw new UnsupportedOperationException(
                "WebAssembly cannot parse the hexadecimal fraction "
                        + text
                        + ": use decimal digits");
    }

    @StandsIn(LISTS)
    public static List<Object> listFromTrustedArray(Object access, Object[] items) {
        return List.of(items);
    }

    @StandsIn(LISTS)
    public static List<Object> listFromTrustedArrayNullsAllowed(Object access, Object[] items) {
        return Collections.unmodifiableList(Arrays.asList(items));
    }

    @StandsIn(UNSAFE)
    public static Object getUnsafe() {
        return null;
    }

    @StandsIn(UNSAFE)
    public static boolean isBigEndian(Object unsafe) {
        return false;
    }

    @StandsIn("jdk.internal.util.DecimalDigits")
    public static void uncheckedPutCharLatin1(byte[] bytes, int at, int c) {
        bytes[at] = (byte) c;
    }

    @StandsIn(ARCHIVE)
    public static void initializeFromArchive(Class<?> type) {}

    /** Decides the order of {@code Set.of}, which has to be the same in every subtask. */
    @StandsIn(ARCHIVE)
    public static long getRandomSeedForDumping() {
        return 1;
    }

    @StandsIn("jdk.internal.misc.VM")
    public static long getNanoTimeAdjustment(long sinceSeconds) {
        return (System.currentTimeMillis() - sinceSeconds * 1000) * 1_000_000;
    }

    /** Says that all elements remain, so that the caller compares them one by one. */
    @StandsIn(ARRAYS)
    public static int vectorizedMismatch(
            Object a, long aOffset, Object b, long bOffset, int length, int scale) {
        return ~length;
    }

    /** For elements of eight bytes, the JDK's method expects that none remain. */
    @StandsIn(ARRAYS)
    public static int mismatch(long[] a, int aFrom, long[] b, int bFrom, int length) {
        for (int i = 0; i < length; i++) {
            if (a[aFrom + i] != b[bFrom + i]) {
                return i;
            }
        }
        return -1;
    }

    @StandsIn(ARRAYS)
    public static int mismatch(double[] a, int aFrom, double[] b, int bFrom, int length) {
        for (int i = 0; i < length; i++) {
            if (Double.compare(a[aFrom + i], b[bFrom + i]) != 0) {
                return i;
            }
        }
        return -1;
    }

    @StandsIn(ARRAYS)
    public static int mismatch(long[] a, long[] b, int length) {
        return mismatch(a, 0, b, 0, length);
    }

    @StandsIn(ARRAYS)
    public static int mismatch(double[] a, double[] b, int length) {
        return mismatch(a, 0, b, 0, length);
    }

    /** The JDK's method would bring all of {@code String.format} into every component. */
    @StandsIn("jdk.internal.util.Preconditions")
    public static String outOfBoundsMessage(String check, List<? extends Number> numbers) {
        String what =
                numbers.size() == 2
                        ? "Index " + numbers.get(0)
                        : "Range ["
                                + numbers.get(0)
                                + ", "
                                + (check.endsWith("Size") ? numbers.get(0) + " + " : "")
                                + numbers.get(1)
                                + ")";
        return what + " out of bounds for length " + numbers.get(numbers.size() - 1);
    }

    /** The JDK's method needs reflection. It only orders keys whose hash codes collide. */
    @StandsIn("java.util.HashMap")
    public static Class<?> comparableClassFor(Object key) {
        return key instanceof String || key instanceof Long || key instanceof Double
                ? key.getClass()
                : null;
    }

    /** A parallel stream runs in the one thread. */
    @StandsIn("java.util.stream.AbstractPipeline")
    public static boolean isParallel(Object stream) {
        return false;
    }

    @StandsIn(FORKED)
    public static BigInteger multiply(BigInteger a, BigInteger b, boolean parallel, int depth) {
        return a.multiply(b);
    }

    @StandsIn(FORKED)
    public static BigInteger square(BigInteger a, boolean parallel, int depth) {
        return a.multiply(a);
    }

    @StandsIn("java.util.concurrent.RecursiveTask")
    public static Object join(BigInteger product) {
        return product;
    }

    /**
     * The compiler makes the project's code call this before it stores an object in an array. The
     * library's interfaces are not checked, since TeaVM's classes and arrays lack some that the
     * JVM's have.
     */
    public static void checkElement(Object array, Object element) {
        Class<?> type = array.getClass().getComponentType();
        if (element != null
                && !type.isInstance(element)
                && !(type.isInterface() && type.getName().startsWith("java."))) {
            throw new ArrayStoreException(element.getClass().getName());
        }
    }

    /** The project's code calls this for the result of {@code toArray}. */
    public static void checkElements(Object[] array) {
        for (int i = 0; array != null && i < array.length; i++) {
            checkElement(array, array[i]);
        }
    }

    /** TeaVM's method returns only the sign. */
    @Replaces("java.lang.Enum")
    public static int compareTo(Enum<?> a, Enum<?> b) {
        if (a.getClass() != b.getClass() && a.getDeclaringClass() != b.getDeclaringClass()) {
            throw new ClassCastException();
        }
        return a.ordinal() - b.ordinal();
    }

    /** Locale's constructor calls these two. String's methods would need a Locale. */
    public static String languageCode(String code) {
        return shifted(code, 'A', 'a');
    }

    public static String countryCode(String code) {
        return shifted(code, 'a', 'A');
    }

    private static String shifted(String code, char from, char to) {
        char[] letters = code.toCharArray();
        for (int i = 0; i < letters.length; i++) {
            if (letters[i] >= from && letters[i] <= from + 'z' - 'a') {
                letters[i] = (char) (letters[i] - from + to);
            }
        }
        return new String(letters);
    }

    /** As in a JVM without {@code -ea}. */
    @Replaces("java.lang.Class")
    public static boolean desiredAssertionStatus(Class<?> type) {
        return false;
    }

    @StandsIn("java.lang.Class")
    public static String getPackageName(Class<?> type) {
        return type.getName().substring(0, Math.max(type.getName().lastIndexOf('.'), 0));
    }

    @FieldOf("java.lang.Package")
    private static native String name(Package of);

    /** TeaVM's name ends with a dot. */
    @Replaces("java.lang.Package")
    public static String getName(Package of) {
        return name(of).substring(0, Math.max(name(of).length() - 1, 0));
    }

    /** DecimalFormat's {@code toString} names its locale. */
    @StandsIn(LOCALE)
    public static String getDisplayName(Locale locale) {
        return locale.toString();
    }

    @StandsIn(LOCALE)
    public static Locale getDefault(Locale.Category category) {
        return Locale.getDefault();
    }

    /** TeaVM's locales have no extensions. */
    @StandsIn(LOCALE)
    public static String getUnicodeLocaleType(Locale locale, String key) {
        return null;
    }

    @StandsIn("sun.util.locale.provider.CalendarDataUtility")
    public static Locale findRegionOverride(Locale locale) {
        return locale;
    }
}
