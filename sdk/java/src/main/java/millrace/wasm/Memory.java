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
    private static final int ROOM_BYTES_MIN = 4 << 20;

    /** The most room that cached states can ask for. */
    private static final int ROOM_BYTES_MAX = 8 << 20;

    private static byte[] room;
    private static int roomBytes;
    private static int buffer;
    private static int bufferBytes;
    private static int scratch;
    private static int free;
    private static int freeBytes;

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
     * Makes the engine's heap grow along with the cached states. The host grows only a heap that is
     * half full, but a small one is slow anyway, because each collection visits all constants.
     */
    static void makeRoom(long cachedBytes) {
        if (roomBytes <= 2 * cachedBytes && roomBytes < ROOM_BYTES_MAX) {
            roomBytes = Math.max(ROOM_BYTES_MIN, 2 * roomBytes);
            room = new byte[roomBytes];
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

    /** Like {@link #reserve}, but small pieces share a page. */
    static int allocate(int bytes) {
        if (bytes > PAGE_BYTES / 2) {
            return reserve(bytes);
        }
        if (bytes > freeBytes) {
            free = reserve(PAGE_BYTES);
            freeBytes = PAGE_BYTES;
        }
        freeBytes -= bytes;
        return free + freeBytes;
    }
}
