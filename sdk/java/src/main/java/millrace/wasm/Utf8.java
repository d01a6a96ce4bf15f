package millrace.wasm;

import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.Charset;
import java.nio.charset.CharsetDecoder;
import java.nio.charset.CharsetEncoder;
import java.nio.charset.CoderResult;

/**
 * UTF-8. TeaVM's decoder accepts overlong forms and drops bytes after a bad one, and its encoder
 * drops surrogates.
 */
public final class Utf8 {
    private static final String CHARSET = "java.nio.charset.impl.UTF8Charset";
    private static final String OF_JDK = "sun.nio.cs.UTF_8";

    private Utf8() {}

    @Replaces(CHARSET)
    @StandsIn(OF_JDK)
    public static CharsetDecoder newDecoder(Charset charset) {
        return new CharsetDecoder(charset, 1, 1) {
            @Override
            protected CoderResult decodeLoop(ByteBuffer in, CharBuffer out) {
                return Utf8.decode(in, out);
            }
        };
    }

    @Replaces(CHARSET)
    @StandsIn(OF_JDK)
    public static CharsetEncoder newEncoder(Charset charset) {
        return new CharsetEncoder(charset, 3, 3) {
            @Override
            protected CoderResult encodeLoop(CharBuffer in, ByteBuffer out) {
                return Utf8.encode(in, out);
            }
        };
    }

    private static CoderResult encode(CharBuffer in, ByteBuffer out) {
        while (in.hasRemaining()) {
            int c = in.get(in.position());
            char next = in.remaining() > 1 ? in.get(in.position() + 1) : 0;
            if (Character.isSurrogatePair((char) c, next)) {
                c = Character.toCodePoint((char) c, next);
            }
            if (c >= Character.MIN_SURROGATE && c <= Character.MAX_SURROGATE) {
                return Character.isHighSurrogate((char) c) && in.remaining() == 1
                        ? CoderResult.UNDERFLOW
                        : CoderResult.malformedForLength(1);
            }
            int more = c < 0x80 ? 0 : c < 0x800 ? 1 : c < 0x10000 ? 2 : 3;
            if (out.remaining() <= more) {
                return CoderResult.OVERFLOW;
            }
            out.put((byte) (more == 0 ? c : 0xff80 >> more | c >> 6 * more));
            while (more-- > 0) {
                out.put((byte) (0x80 | c >> 6 * more & 0x3f));
            }
            in.position(in.position() + Character.charCount(c));
        }
        return CoderResult.UNDERFLOW;
    }

    private static CoderResult decode(ByteBuffer in, CharBuffer out) {
        while (in.hasRemaining()) {
            int start = in.position();
            int first = in.get(start) & 0xff;
            int length = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
            if (length > 1 && (first < 0xc2 || first > 0xf4)) {
                return CoderResult.malformedForLength(1);
            }
            int c = length == 1 ? first : first & 0x7f >> length;
            for (int i = 1; i < length; i++) {
                if (i == in.remaining()) {
                    return CoderResult.UNDERFLOW;
                }
                int next = in.get(start + i) & 0xff;
                if (next >> 6 != 2 || (i == 1 && isOutOfRange(first, next))) {
                    return CoderResult.malformedForLength(i);
                }
                c = c << 6 | next & 0x3f;
            }
            if (length == 3 && Character.isSurrogate((char) c)) {
                return CoderResult.malformedForLength(length);
            }
            if (out.remaining() < Character.charCount(c)) {
                return CoderResult.OVERFLOW;
            }
            if (length == 4) {
                out.put(Character.highSurrogate(c)).put(Character.lowSurrogate(c));
            } else {
                out.put((char) c);
            }
            in.position(start + length);
        }
        return CoderResult.UNDERFLOW;
    }

    /** Returns whether these bytes begin an overlong form, or a number beyond Unicode. */
    private static boolean isOutOfRange(int first, int second) {
        return (first == 0xe0 && second < 0xa0)
                || (first == 0xf0 && second < 0x90)
                || (first == 0xf4 && second >= 0x90);
    }
}
