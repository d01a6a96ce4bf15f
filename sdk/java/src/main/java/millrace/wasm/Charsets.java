package millrace.wasm;

import java.io.IOException;
import java.io.Writer;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.nio.charset.CharsetEncoder;
import java.nio.charset.CoderResult;
import java.nio.charset.StandardCharsets;
import java.nio.charset.UnsupportedCharsetException;
import java.util.IdentityHashMap;
import java.util.Locale;
import java.util.Map;

/** The names of charsets, and the encoding of a text that is written in pieces. */
public final class Charsets {
    private static final Table TABLE = new Table(table());

    /** The first half of a surrogate pair, for each writer that waits for the second. */
    private static final Map<Writer, Character> HALVES = new IdentityHashMap<>();

    private static final int PAIR_BYTES_MAX = 4;

    private Charsets() {}

    private static native String table();

    /** TeaVM's method knows no aliases. */
    @Replaces("java.nio.charset.Charset")
    public static Charset forName(String name) {
        String[] row = TABLE.row(name.toLowerCase(Locale.ROOT));
        return switch (row == null ? "" : row[0]) {
            case "UTF-8" -> StandardCharsets.UTF_8;
            case "US-ASCII" -> StandardCharsets.US_ASCII;
            case "ISO-8859-1" -> StandardCharsets.ISO_8859_1;
            case "UTF-16" -> StandardCharsets.UTF_16;
            case "UTF-16BE" -> StandardCharsets.UTF_16BE;
            case "UTF-16LE" -> StandardCharsets.UTF_16LE;
            default -> throw new UnsupportedCharsetException(name);
        };
    }

    /** TeaVM's encoders for ASCII and Latin-1 drop surrogates. */
    @Replaces("java.nio.charset.impl.AsciiCharset")
    public static CharsetEncoder newEncoder(Charset charset) {
        return narrowEncoder(charset, 0x7f);
    }

    @Replaces("java.nio.charset.impl.Iso8859Charset")
    public static CharsetEncoder newEncoder(Object charset) {
        return narrowEncoder((Charset) charset, 0xff);
    }

    private static CharsetEncoder narrowEncoder(Charset charset, int last) {
        return new CharsetEncoder(charset, 1, 1) {
            @Override
            protected CoderResult encodeLoop(CharBuffer in, ByteBuffer out) {
                while (in.hasRemaining()) {
                    char c = in.get(in.position());
                    if (c > last) {
                        return beyondCharset(c, in);
                    }
                    if (!out.hasRemaining()) {
                        return CoderResult.OVERFLOW;
                    }
                    out.put((byte) in.get());
                }
                return CoderResult.UNDERFLOW;
            }
        };
    }

    private static CoderResult beyondCharset(char c, CharBuffer in) {
        if (!Character.isSurrogate(c)) {
            return CoderResult.unmappableForLength(1);
        }
        if (in.remaining() == 1) {
            return Character.isHighSurrogate(c)
                    ? CoderResult.UNDERFLOW
                    : CoderResult.malformedForLength(1);
        }
        return Character.isSurrogatePair(c, in.get(in.position() + 1))
                ? CoderResult.unmappableForLength(2)
                : CoderResult.malformedForLength(1);
    }

    /**
     * OutputStreamWriter calls this instead of its encoder. It repeats the call until no input is
     * left, so half a pair or an error would keep it there for ever.
     */
    public static CoderResult encode(
            Writer writer, CharsetEncoder encoder, CharBuffer in, ByteBuffer out)
            throws CharacterCodingException {
        if (HALVES.containsKey(writer)) {
            if (out.remaining() < PAIR_BYTES_MAX) {
                return CoderResult.OVERFLOW;
            }
            return encode(
                    writer,
                    encoder,
                    CharBuffer.wrap(new char[] {HALVES.remove(writer), in.get()}),
                    out);
        }
        CoderResult result = encoder.encode(in, out, false);
        if (result.isError()) {
            result.throwException();
        } else if (result.isUnderflow() && in.hasRemaining()) {
            HALVES.put(writer, in.get());
        }
        return result;
    }

    /** OutputStreamWriter calls this before it closes. */
    public static void finish(Writer writer) throws IOException {
        if (HALVES.remove(writer) != null) {
            writer.write('?');
        }
    }

    @Replaces(value = "java.nio.charset.Charset", isMissing = true)
    public static String toString(Charset charset) {
        return charset.name();
    }

    @Replaces(value = "java.nio.charset.Charset", isMissing = true)
    public static int hashCode(Charset charset) {
        return charset.name().hashCode();
    }
}
