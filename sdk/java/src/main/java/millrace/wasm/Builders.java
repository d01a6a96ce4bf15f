package millrace.wasm;

/** The methods of StringBuilder that TeaVM gets wrong or lacks. */
public final class Builders {
    private static final String BUILDER = "java.lang.StringBuilder";
    private static final String BUFFER = "java.lang.StringBuffer";

    private Builders() {}

    @Replaces(BUILDER)
    public static StringBuilder append(StringBuilder text, double number) {
        return text.append(Double.toString(number));
    }

    @Replaces(BUILDER)
    public static StringBuilder append(StringBuilder text, float number) {
        return text.append(Float.toString(number));
    }

    @Replaces(BUILDER)
    public static StringBuilder insert(StringBuilder text, int at, double number) {
        return text.insert(at, Double.toString(number));
    }

    @Replaces(BUILDER)
    public static StringBuilder insert(StringBuilder text, int at, float number) {
        return text.insert(at, Float.toString(number));
    }

    @Replaces(BUFFER)
    public static StringBuffer append(StringBuffer text, double number) {
        return text.append(Double.toString(number));
    }

    @Replaces(BUFFER)
    public static StringBuffer append(StringBuffer text, float number) {
        return text.append(Float.toString(number));
    }

    @Replaces(BUILDER)
    public static StringBuilder append(StringBuilder text, CharSequence more) {
        return text.append(String.valueOf(more));
    }

    @Replaces(BUILDER)
    public static StringBuilder reverse(StringBuilder text) {
        return text.replace(0, text.length(), reversed(text.toString()));
    }

    @Replaces(BUFFER)
    public static StringBuffer reverse(StringBuffer text) {
        return text.replace(0, text.length(), reversed(text.toString()));
    }

    private static String reversed(String text) {
        StringBuilder reversed = new StringBuilder(text.length());
        for (int end = text.length(), c; end > 0; end -= Character.charCount(c)) {
            c = text.codePointBefore(end);
            reversed.appendCodePoint(c);
        }
        return reversed.toString();
    }

    /** TeaVM's method would bring back characters that were deleted. */
    @Replaces(BUILDER)
    public static void setLength(StringBuilder text, int length) {
        if (length <= text.length()) {
            text.delete(length, text.length());
        } else {
            text.append(new char[length - text.length()]);
        }
    }

    @StandsIn(BUILDER)
    public static StringBuilder repeat(StringBuilder text, int c, int count) {
        return text.append(Character.toString(c).repeat(count));
    }

    @StandsIn(BUILDER)
    public static StringBuilder repeat(StringBuilder text, CharSequence part, int count) {
        return text.append(part.toString().repeat(count));
    }
}
