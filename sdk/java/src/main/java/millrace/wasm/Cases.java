package millrace.wasm;

import java.util.Locale;

/** Upper and lower case of strings. TeaVM changes one letter at a time, which is not enough. */
public final class Cases {
    private static final String STRING = "java.lang.String";
    private static final char SIGMA = '\u03a3';
    private static final char DOTTED_I = '\u0130';

    /** The letters whose upper case has several. */
    private static final Table EXPANDING = new Table(table());

    private Cases() {}

    private static native String table();

    @Replaces(STRING)
    public static String toUpperCase(String text) {
        return toUpperCase(text, Locale.getDefault());
    }

    @Replaces(STRING)
    public static String toLowerCase(String text) {
        return toLowerCase(text, Locale.getDefault());
    }

    @Replaces(STRING)
    public static String toUpperCase(String text, Locale locale) {
        check(locale);
        String ascii = shiftAscii(text, 'a', 'A');
        if (ascii != null) {
            return ascii;
        }

        StringBuilder upper = new StringBuilder(text.length());
        for (int at = 0, c; at < text.length(); at += Character.charCount(c)) {
            c = text.codePointAt(at);
            boolean mayExpand = c > 0x7f && (Character.isLowerCase(c) || Character.isTitleCase(c));
            String[] several = mayExpand ? EXPANDING.row(text.substring(at, at + 1)) : null;
            if (several == null) {
                upper.appendCodePoint(Character.toUpperCase(c));
            } else {
                upper.append(several[0]);
            }
        }
        return upper.toString();
    }

    @Replaces(STRING)
    public static String toLowerCase(String text, Locale locale) {
        check(locale);
        String ascii = shiftAscii(text, 'A', 'a');
        if (ascii != null) {
            return ascii;
        }

        StringBuilder lower = new StringBuilder(text.length());
        for (int at = 0, c; at < text.length(); at += Character.charCount(c)) {
            c = text.codePointAt(at);
            if (c == SIGMA && hasCased(text, at, -1) && !hasCased(text, at, 1)) {
                lower.append('\u03c2');
            } else if (c == DOTTED_I) {
                lower.append("i\u0307");
            } else {
                lower.appendCodePoint(Character.toLowerCase(c));
            }
        }
        return lower.toString();
    }

    /** Replaces the alphabet that starts at {@code from}. Returns null unless the text is ASCII. */
    private static String shiftAscii(String text, char from, char to) {
        char[] letters = Strings.of(text);
        char[] shifted = null;
        for (int at = 0; at < letters.length; at++) {
            char c = letters[at];
            if (c > 0x7f) {
                return null;
            }
            if (c >= from && c <= from + 'z' - 'a') {
                if (shifted == null) {
                    shifted = text.toCharArray();
                }
                shifted[at] = (char) (c - from + to);
            }
        }
        return shifted == null ? text : Strings.string(shifted);
    }

    /** Returns whether the word has a letter with a case before or after this place. */
    private static boolean hasCased(String text, int from, int step) {
        for (int at = from + step; at >= 0 && at < text.length(); at += step) {
            char c = text.charAt(at);
            if (Character.isLowerCase(c) || Character.isUpperCase(c) || Character.isTitleCase(c)) {
                return true;
            }
            boolean joins = "-_.'\"".indexOf(c) >= 0 && Character.isLetter(text.charAt(at - step));
            if (!joins
                    && !Character.isLetterOrDigit(c)
                    && Character.getType(c) != Character.NON_SPACING_MARK) {
                break;
            }
        }
        return false;
    }

    private static void check(Locale locale) {
        String language = locale.getLanguage();
        if (language.equals("tr") || language.equals("az") || language.equals("lt")) {
            throw new UnsupportedOperationException(
                    "WebAssembly lacks case mappings for the locale "
                            + locale
                            + ": use Locale.ROOT");
        }
    }
}
