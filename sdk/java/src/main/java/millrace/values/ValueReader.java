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

    /** JSON as it was written, such as a number whose type is not known yet. */
    public record Literal(String text) {
        @Override
        public String toString() {
            return text;
        }
    }

    private final String text;
    private final boolean keepsLiterals;
    private int at;

    private ValueReader(String text, boolean keepsLiterals) {
        this.text = text;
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
        char c = text.charAt(at);
        while (c <= ' ') {
            c = text.charAt(++at);
        }
        return c;
    }

    private Object value(int depth) {
        if (depth > DEPTH_MAX) {
            throw new IllegalArgumentException(
                    "JSON is nested more than " + DEPTH_MAX + " levels deep");
        }
        return switch (peek()) {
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
        Map<String, Object> fields = null;
        while (hasItem('}')) {
            String name = string();
            peek();
            at++;
            Object value = value(depth + 1);
            if (fields == null && peek() == '}' && name.equals(ValueWriter.MARKER)) {
                at++;
                return Tags.restore((List<?>) value);
            }
            fields = fields == null ? new LinkedHashMap<>() : fields;
            fields.put(name, value);
        }
        return fields == null ? new LinkedHashMap<>() : fields;
    }

    private String string() {
        StringBuilder unescaped = null;
        int start = ++at;
        for (char c; (c = text.charAt(at)) != '"'; ) {
            if (c != '\\') {
                at++;
                continue;
            }
            unescaped = unescaped == null ? new StringBuilder() : unescaped;
            unescaped.append(text, start, at);
            char escape = text.charAt(at + 1);
            at += escape == 'u' ? 6 : 2;
            int control = "bfnrt".indexOf(escape);
            unescaped.append(
                    escape == 'u'
                            ? (char) Integer.parseInt(text.substring(at - 4, at), 16)
                            : control < 0 ? escape : "\b\f\n\r\t".charAt(control));
            start = at;
        }
        return unescaped == null
                ? text.substring(start, at++)
                : unescaped.append(text, start, at++).toString();
    }

    private Object number() {
        int start = at;
        boolean isNegative = text.charAt(at) == '-';
        boolean isWhole = true;
        long whole = 0;
        for (at += isNegative ? 1 : 0; at < text.length(); at++) {
            char c = text.charAt(at);
            if (c >= '0' && c <= '9') {
                whole = whole * 10 + (c - '0');
            } else if (".eE+-".indexOf(c) >= 0) {
                isWhole = false;
            } else {
                break;
            }
        }
        if (isWhole && at - start <= LONG_DIGITS) {
            return isNegative ? -whole : whole;
        }
        String number = text.substring(start, at);
        if (!isWhole) {
            return keepsLiterals ? new Literal(number) : Double.valueOf(number);
        }
        BigInteger big = new BigInteger(number);
        return big.bitLength() < Long.SIZE ? (Object) big.longValue() : big;
    }
}
