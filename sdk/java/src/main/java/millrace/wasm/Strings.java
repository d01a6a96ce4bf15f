package millrace.wasm;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.StringReader;
import java.io.UncheckedIOException;
import java.nio.CharBuffer;
import java.util.Arrays;
import java.util.Objects;
import java.util.stream.Stream;

/**
 * The methods of strings that TeaVM gets wrong or lacks. The JDK's cannot be taken, since its
 * strings hold bytes.
 */
public final class Strings {
    private static final String STRING = "java.lang.String";

    private Strings() {}

    /** TeaVM's method makes a call for each character. */
    @Replaces(STRING)
    public static boolean equals(String text, Object other) {
        if (text == other) {
            return true;
        }
        if (!(other instanceof String string)) {
            return false;
        }

        char[] a = characters(text);
        char[] b = characters(string);
        if (a.length != b.length) {
            return false;
        }
        for (int i = 0; i < a.length; i++) {
            if (a[i] != b[i]) {
                return false;
            }
        }
        return true;
    }

    @Replaces(STRING)
    public static boolean isBlank(String text) {
        return text.stripLeading().isEmpty();
    }

    @StandsIn(STRING)
    public static int indexOfNonWhitespace(String text) {
        return text.length() - text.stripLeading().length();
    }

    @StandsIn(STRING)
    public static int lastIndexOfNonWhitespace(String text) {
        return text.stripTrailing().length();
    }

    @StandsIn(STRING)
    public static String valueOfCodePoint(int c) {
        return new String(Character.toChars(c));
    }

    @Replaces(STRING)
    public static Stream<String> lines(String text) {
        return lines(new BufferedReader(new StringReader(text)));
    }

    @Replaces("java.io.BufferedReader")
    public static Stream<String> lines(BufferedReader reader) {
        return Stream.generate(
                        () -> {
                            try {
                                return reader.readLine();
                            } catch (IOException error) {
                                throw new UncheckedIOException(error);
                            }
                        })
                .takeWhile(Objects::nonNull);
    }

    @Replaces(STRING)
    public static String join(CharSequence between, CharSequence[] parts) {
        return String.join(between, Arrays.asList(parts));
    }

    @Replaces(STRING)
    public static boolean startsWith(String text, String prefix, int at) {
        return text.regionMatches(at, prefix, 0, prefix.length());
    }

    @Replaces(STRING)
    public static int indexOf(String text, String part, int from) {
        int last = text.length() - part.length();
        for (int at = Math.min(Math.max(from, 0), text.length()); at <= last; at++) {
            int same = 0;
            while (same < part.length() && text.charAt(at + same) == part.charAt(same)) {
                same++;
            }
            if (same == part.length()) {
                return at;
            }
        }
        return -1;
    }

    /** TeaVM's method takes -1, the end of a Reader, for a character. */
    @Replaces(STRING)
    public static int indexOf(String text, int c, int from) {
        if (Character.isSupplementaryCodePoint(c)) {
            return text.indexOf(textOf(c), from);
        }
        char[] all = characters(text);
        for (int at = Math.max(from, 0); at < all.length; at++) {
            if (all[at] == c) {
                return at;
            }
        }
        return -1;
    }

    @Replaces(STRING)
    public static int lastIndexOf(String text, int c, int from) {
        return Character.isValidCodePoint(c) ? text.lastIndexOf(textOf(c), from) : -1;
    }

    /** {@code Character.toChars} would bring all of {@code String.format} into every component. */
    private static String textOf(int c) {
        return Character.isBmpCodePoint(c)
                ? String.valueOf((char) c)
                : new String(new char[] {Character.highSurrogate(c), Character.lowSurrogate(c)});
    }

    @StandsIn(STRING)
    public static int indexOf(String text, int c, int from, int to) {
        int at = text.substring(from, to).indexOf(c);
        return at < 0 ? at : from + at;
    }

    @StandsIn(STRING)
    public static int indexOf(String text, String part, int from, int to) {
        int at = text.substring(from, to).indexOf(part);
        return at < 0 ? at : from + at;
    }

    @Replaces(STRING)
    public static String substring(String text, int from, int to) {
        if (from < 0 || from > to || to > text.length()) {
            throw new StringIndexOutOfBoundsException(
                    "begin " + from + ", end " + to + ", length " + text.length());
        }
        return to - from == text.length() ? text : new String(characters(text), from, to - from);
    }

    @FieldOf(STRING)
    private static native char[] characters(String text);

    @FieldOf(STRING)
    private static native void characters(String text, char[] characters);

    /** Returns a string that uses the array itself. */
    @Replaces("millrace.values.Letters")
    public static String string(char[] letters) {
        String text = new String();
        characters(text, letters);
        return text;
    }

    /** Returns a string's own array. */
    @Replaces("millrace.values.Letters")
    public static char[] of(String text) {
        return characters(text);
    }

    @Replaces(STRING)
    public static int compareToIgnoreCase(String a, String b) {
        for (int at = 0; at < a.length() && at < b.length(); ) {
            int c = a.codePointAt(at);
            int difference = fold(c) - fold(b.codePointAt(at));
            if (difference != 0) {
                return difference;
            }
            at += Character.charCount(c);
        }
        return a.length() - b.length();
    }

    @Replaces(STRING)
    public static boolean equalsIgnoreCase(String a, String b) {
        return b != null && a.length() == b.length() && compareToIgnoreCase(a, b) == 0;
    }

    @Replaces(STRING)
    public static boolean regionMatches(
            String a, boolean ignoresCase, int aFrom, String b, int bFrom, int length) {
        if (!ignoresCase || length <= 0) {
            return a.regionMatches(aFrom, b, bFrom, length);
        }
        return aFrom >= 0
                && bFrom >= 0
                && length <= Math.min(a.length() - aFrom, b.length() - bFrom)
                && equalsIgnoreCase(
                        a.substring(aFrom, aFrom + length), b.substring(bFrom, bFrom + length));
    }

    private static int fold(int c) {
        return Character.toLowerCase(Character.toUpperCase(c));
    }

    /** TeaVM's method does not count from the buffer's position. */
    @Replaces("java.nio.CharBuffer")
    public static char charAt(CharBuffer buffer, int index) {
        return buffer.get(buffer.position() + Objects.checkIndex(index, buffer.remaining()));
    }

    @Replaces("java.lang.Long")
    public static String toString(long number, int radix) {
        return (number < 0 ? "-" : "").concat(toUnsignedString(Math.abs(number), radix));
    }

    /** A radix that is out of range means ten. */
    @Replaces("java.lang.Long")
    public static String toUnsignedString(long number, int radix) {
        int base = radix < Character.MIN_RADIX || radix > Character.MAX_RADIX ? 10 : radix;
        char[] digits = new char[Long.SIZE];
        int at = digits.length;
        do {
            digits[--at] = Character.forDigit((int) Long.remainderUnsigned(number, base), base);
            number = Long.divideUnsigned(number, base);
        } while (number != 0);
        return new String(digits, at, digits.length - at);
    }

    /** The compiler makes strings and builders call this instead of the method of Objects. */
    public static int checkFromIndexSize(int from, int size, int length) {
        if (from < 0 || size < 0 || size > length - from) {
            throw new StringIndexOutOfBoundsException(
                    "offset " + from + ", count " + size + ", length " + length);
        }
        return from;
    }
}
