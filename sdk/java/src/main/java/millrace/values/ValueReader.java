package millrace.values;

import java.math.BigInteger;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Reads valid JSON, and restores what {@link ValueWriter} has put in tags. Internal to the SDK. */
public final class ValueReader {
    /** A whole number with at most this many characters fits a long. */
    private static final int LONG_DIGITS = 18;

    /** Maximum depth of JSON, so that a hostile record cannot overflow the stack. */
    private static final int DEPTH_MAX = 500;

    /** The kinds of the tags around the first and the further places of an object in a state. */
    static final String SHARED = "shared";

    static final String AGAIN = "again";

    private static final char[] PAIR = ValueWriter.PAIR.toCharArray();

    /** JSON as it was written, such as a number whose type is not known yet. */
    public record Literal(String text) {
        @Override
        public String toString() {
            return text;
        }
    }

    private final char[] text;
    private final boolean keepsLiterals;
    private int at;

    /** The shared objects by their numbers. Each state of a text uses the numbers anew. */
    private Map<Object, Object> shared;

    /** Whether all that began like a pair was one. JSON from outside may go on differently. */
    private boolean expectsPairs = true;

    private ValueReader(String text, boolean keepsLiterals) {
        this.text = Letters.of(text);
        this.keepsLiterals = keepsLiterals;
    }

    /**
     * Without a tag, a value is a String, Long, BigInteger, Double, Boolean, ArrayList,
     * LinkedHashMap or null.
     */
    public static Object read(String json) {
        return new ValueReader(json, false).value(0);
    }

    /** Reads JSON from outside for {@link Conversions}, without rounding its numbers. */
    public static Object readUnrounded(String json) {
        return new ValueReader(json, true).value(0);
    }

    private char peek() {
        char c = text[at];
        while (c <= ' ') {
            c = text[++at];
        }
        return c;
    }

    private Object value(int depth) {
        if (depth > DEPTH_MAX) {
            throw new IllegalArgumentException(
                    "JSON is nested more than " + DEPTH_MAX + " levels deep");
        }
        char c = text[at];
        return switch (c > ' ' ? c : peek()) {
            case '"' -> string();
            case '[' -> list(depth);
            case '{' -> object(depth);
            case 't' -> word("true", true);
            case 'f' -> word("false", false);
            case 'n' -> word("null", null);
            default -> number();
        };
    }

    private Object word(String word, Object value) {
        at += word.length();
        return value;
    }

    /**
     * Skips an opening bracket or a comma, and returns whether an item follows. If not, skips the
     * closing bracket.
     */
    private boolean hasItem(char end) {
        if (peek() != end) {
            at++;
            if (peek() != end) {
                return true;
            }
        }
        at++;
        return false;
    }

    private List<Object> list(int depth) {
        List<Object> items = new ArrayList<>();
        while (hasItem(']')) {
            items.add(value(depth + 1));
        }
        return items;
    }

    private Object object(int depth) {
        Object pair = expectsPairs ? pair(depth) : null;
        if (pair != null) {
            return pair;
        }
        Map<String, Object> fields = null;
        while (hasItem('}')) {
            String name = string();
            peek();
            at++;
            Object value = value(depth + 1);
            if (fields == null && peek() == '}' && name.equals(ValueWriter.MARKER)) {
                at++;
                return restore((List<?>) value);
            }
            fields = fields == null ? new LinkedHashMap<>() : fields;
            fields.put(name, value);
        }
        return fields == null ? new LinkedHashMap<>() : fields;
    }

    private Object restore(List<?> tag) {
        Object kind = tag.get(0);
        if (!kind.equals(SHARED) && !kind.equals(AGAIN)) {
            return Tags.restore(tag);
        }
        shared = shared == null ? new LinkedHashMap<>() : shared;
        if (kind.equals(SHARED)) {
            shared.put(tag.get(2), tag.get(1));
        }
        return shared.getOrDefault(tag.get(2), tag.get(1));
    }

    /** Reads the most frequent tag without the lists that the others need, or returns null. */
    private Object pair(int depth) {
        char[] all = text;
        char[] expected = PAIR;
        int start = at;
        for (int i = 1; i < expected.length; i++) {
            if (all[start + i] != expected[i]) {
                return null;
            }
        }
        at += expected.length;
        Object first = value(depth + 3);
        if (all[at++] == ',') {
            Object second = value(depth + 3);
            if (all[at++] == ']' && all[at++] == ']' && all[at++] == '}') {
                return new Tuple2<>(first, second);
            }
        }
        at = start;
        expectsPairs = false;
        return null;
    }

    private String string() {
        StringBuilder unescaped = null;
        char[] text = this.text;
        int at = this.at + 1;
        int start = at;
        for (char c; (c = text[at]) != '"'; ) {
            if (c != '\\') {
                at++;
                continue;
            }
            unescaped = unescaped == null ? new StringBuilder() : unescaped;
            unescaped.append(text, start, at - start);
            char escape = text[at + 1];
            at += escape == 'u' ? 6 : 2;
            int control = "bfnrt".indexOf(escape);
            unescaped.append(
                    escape == 'u'
                            ? (char) Integer.parseInt(new String(text, at - 4, 4), 16)
                            : control < 0 ? escape : "\b\f\n\r\t".charAt(control));
            start = at;
        }
        String rest = new String(text, start, at - start);
        this.at = at + 1;
        return unescaped == null ? rest : unescaped.append(rest).toString();
    }

    private Object number() {
        int start = at;
        boolean isNegative = text[at] == '-';
        boolean isWhole = true;
        long whole = 0;
        for (at += isNegative ? 1 : 0; at < text.length; at++) {
            char c = text[at];
            if (c >= '0' && c <= '9') {
                whole = whole * 10 + (c - '0');
            } else if (c == '.' || c == 'e' || c == 'E' || c == '+' || c == '-') {
                isWhole = false;
            } else {
                break;
            }
        }
        if (isWhole && at - start <= LONG_DIGITS) {
            return isNegative ? -whole : whole;
        }
        String number = new String(text, start, at - start);
        if (!isWhole) {
            return keepsLiterals ? new Literal(number) : Double.valueOf(number);
        }
        BigInteger big = new BigInteger(number);
        return big.bitLength() < Long.SIZE ? (Object) big.longValue() : big;
    }
}
