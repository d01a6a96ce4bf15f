package millrace.wasm;

import org.teavm.interop.Address;
import org.teavm.interop.Import;

/**
 * The linear memory, through which strings enter and leave. Java's objects are on the engine's
 * heap.
 */
final class Memory {
    private static final int PAGE_BYTES = 1 << 16;

    /** The least room for new objects between two collections of garbage. */
    private static final int ROOM_BYTES = 2 << 20;

    private static byte[] room;
    private static int buffer;
    private static int bufferBytes;
    private static int scratch;

    private Memory() {}

    /** The compiler turns this into the instruction. */
    @Import(module = "instructions", name = "memory.grow")
    private static native int grow(int pages);

    /** Returns the address of new memory, which is never freed. */
    static int reserve(int bytes) {
        int page = grow(bytes / PAGE_BYTES + (bytes % PAGE_BYTES == 0 ? 0 : 1));
        if (page < 0) {
            throw new OutOfMemoryError("no memory for " + bytes + " more bytes");
        }
        return page * PAGE_BYTES;
    }

    /**
     * Makes the engine's heap grow once. It would stay about twice as large as what lives, and so
     * be collected every few hundred records.
     */
    static void makeRoom() {
        if (room == null) {
            room = new byte[ROOM_BYTES];
            room = new byte[0];
        }
    }

    /** Returns the one buffer. Each string is copied out of it before the next one is written. */
    static int buffer(int bytes) {
        if (buffer == 0 || bytes > bufferBytes) {
            int size = Math.max(bytes, Math.max(PAGE_BYTES, 2 * bufferBytes));
            buffer = reserve(size);
            bufferBytes = size;
        }
        return buffer;
    }

    /** Returns aligned memory for the results of calls. */
    static Address scratch() {
        if (scratch == 0) {
            scratch = reserve(PAGE_BYTES);
        }
        return Address.fromInt(scratch);
    }

    /** Decodes UTF-8, which the engine has validated. */
    static String read(int start, int bytes) {
        char[] chars = new char[bytes];
        int count = 0;
        for (int at = start, end = start + bytes; at < end; ) {
            int point = Address.fromInt(at++).getByte();
            if (point < 0) {
                int more = point < (byte) 0xe0 ? 1 : point < (byte) 0xf0 ? 2 : 3;
                point &= 0x3f >> more;
                for (; more > 0; more--) {
                    point = point << 6 | Address.fromInt(at++).getByte() & 0x3f;
                }
                if (point > Character.MAX_VALUE) {
                    chars[count++] = Character.highSurrogate(point);
                    point = Character.lowSurrogate(point);
                }
            }
            chars[count++] = (char) point;
        }
        return new String(chars, 0, count);
    }

    /** Writes UTF-8 to the buffer and returns its length. Half a surrogate pair becomes U+FFFD. */
    static int write(String text) {
        char[] chars = Strings.of(text);
        int length = chars.length;
        int start = buffer(Math.multiplyExact(3, length));
        int at = start;
        for (int i = 0; i < length; i++) {
            int point = chars[i];
            if (point < 0x80) {
                Address.fromInt(at++).putByte((byte) point);
                continue;
            }
            if (point >= Character.MIN_SURROGATE && point <= Character.MAX_SURROGATE) {
                boolean isPair =
                        i + 1 < length && Character.isSurrogatePair((char) point, chars[i + 1]);
                point = isPair ? Character.toCodePoint((char) point, chars[++i]) : 0xfffd;
            }
            int more = point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
            Address.fromInt(at++).putByte((byte) (0xff80 >> more | point >> 6 * more));
            while (more-- > 0) {
                Address.fromInt(at++).putByte((byte) (0x80 | point >> 6 * more & 0x3f));
            }
        }
        return at - start;
    }
}
