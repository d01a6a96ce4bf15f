package millrace.wasm;

import java.util.UUID;

/** The two methods of the JDK's UUID that need more than Java. */
public final class Uuids {
    private Uuids() {}

    /** Version 4, in the variant of RFC 9562. */
    @Replaces("java.util.UUID")
    public static UUID randomUUID() {
        return new UUID(
                Wasi.randomLong() & ~0xf000L | 0x4000L, Wasi.randomLong() >>> 2 | Long.MIN_VALUE);
    }

    @Replaces("java.util.UUID")
    public static String toString(UUID id) {
        StringBuilder text = new StringBuilder(hex(id.getMostSignificantBits()));
        text.append(hex(id.getLeastSignificantBits()));
        return text.insert(20, '-').insert(16, '-').insert(12, '-').insert(8, '-').toString();
    }

    private static String hex(long bits) {
        String digits = Long.toHexString(bits);
        return "0".repeat(16 - digits.length()) + digits;
    }
}
