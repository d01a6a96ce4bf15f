package millrace.wasm;

/** The methods of StringBuilder that TeaVM gets wrong or lacks. */
public final class Builders {
    private static final String BUILDER = "java.lang.StringBuilder";
    private static final String BUFFER = "java.lang.StringBuffer";
    private static final String BOTH = "java.lang.AbstractStringBuilder";

    private Builders() {}

    @FieldOf(BOTH)
    private static native char[] buffer(StringBuilder text);

    @FieldOf(BOTH)
    private static native int length(StringBuilder text);

    @FieldOf(BOTH)
    private static native void length(StringBuilder text, int length);

    /** TeaVM appends by inserting, with several calls for each character. */
    @Replaces(BUILDER)
    public static StringBuilder append(StringBuilder text, char c) {
        int length = length(text);
        if (length == buffer(text).length) {
            text.ensureCapacity(length + 1);
        }
        buffer(text)[length] = c;
        length(text, length + 1);
        return text;
    }

    @Replaces(BUILDER)
    public static StringBuilder append(StringBuilder text, String more) {
        char[] added = Strings.of(more == null ? "null" : more);
        int length = length(text);
        if (added.length > buffer(text).length - length) {
            text.ensureCapacity(length + added.length);
        }
        System.arraycopy(added, 0, buffer(text), length, added.length);
        length(text, length + added.length);
        return text;
    }

    /** String concatenation uses this method. */
    @Replaces(BUILDER)
    public static StringBuilder append(StringBuilder text, Object more) {
        return append(text, more instanceof String string ? string : String.valueOf(more));
    }

    /** The compiler makes every insertion call this. TeaVM would accept a place beyond the end. */
    public static void checkPlace(int at, int length) {
        if (at > length) {
            throw new StringIndexOutOfBoundsException(at);
        }
    }

    /** The compiler makes this the {@code compareTo} of both builders. */
    public static int compare(Object text, Object other) {
        return text.toString().compareTo(text.getClass().cast(other).toString());
    }

    /** TeaVM's {@code append} inserts at the end, so it gets the JDK's digits too. */
    @Replaces(BUILDER)
    public static StringBuilder insert(StringBuilder text, int at, double number) {
        return text.insert(at, Double.toString(number));
    }

    @Replaces(BUILDER)
    public static StringBuilder insert(StringBuilder text, int at, float number) {
        return text.insert(at, Float.toString(number));
    }

    @Replaces(BUILDER)
    public static void setCharAt(StringBuilder text, int at, char c) {
        buffer(text)[Strings.checkFromIndexSize(at, 1, length(text))] = c;
    }

    @Replaces(BUILDER)
    public static int indexOf(StringBuilder text, String part, int from) {
        return text.toString().indexOf(part, from);
    }

    @Replaces(BUFFER)
    public static StringBuffer insert(StringBuffer text, int at, double number) {
        return text.insert(at, Double.toString(number));
    }

    @Replaces(BUFFER)
    public static StringBuffer insert(StringBuffer text, int at, float number) {
        return text.insert(at, Float.toString(number));
    }

    @Replaces(BUILDER)
    public static StringBuilder append(StringBuilder text, CharSequence more) {
        return text.append(String.valueOf(more));
    }

    @Replaces(BUFFER)
    public static StringBuffer append(StringBuffer text, CharSequence more) {
        return text.append(String.valueOf(more));
    }

    @Replaces(BUFFER)
    public static StringBuffer append(StringBuffer text, StringBuffer more) {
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

    /** Only StringBuffer inherits this method. */
    @Replaces(BOTH)
    public static void setLength(Object buffer, int length) {
        StringBuffer text = (StringBuffer) buffer;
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
