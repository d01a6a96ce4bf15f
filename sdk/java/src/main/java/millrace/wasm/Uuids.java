package millrace.wasm;

import java.util.UUID;

/** TeaVM's UUID holds any text. This keeps it to the texts of real UUIDs. */
public final class Uuids {
    private static final String LAYOUT = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";

    private Uuids() {}

    /** The compiler makes UUID's constructor call this. */
    public static String checked(String text) {
        String lower = text.toLowerCase();
        boolean isValid = lower.length() == LAYOUT.length();
        for (int i = 0; isValid && i < lower.length(); i++) {
            isValid =
                    (LAYOUT.charAt(i) == '-' ? "-" : "0123456789abcdef").indexOf(lower.charAt(i))
                            >= 0;
        }
        if (!isValid) {
            throw new IllegalArgumentException("Invalid UUID string: " + text);
        }
        return lower;
    }

    /** Version 4, in the variant of RFC 9562. */
    @Replaces("java.util.UUID")
    public static UUID randomUUID() {
        StringBuilder text = new StringBuilder(hex(Wasi.randomLong() & ~0xf000L | 0x4000L));
        text.append(hex(Wasi.randomLong() >>> 2 | Long.MIN_VALUE));
        for (int dash = LAYOUT.indexOf('-'); dash >= 0; dash = LAYOUT.indexOf('-', dash + 1)) {
            text.insert(dash, '-');
        }
        return UUID.fromString(text.toString());
    }

    private static String hex(long bits) {
        String digits = Long.toHexString(bits);
        return "0".repeat(16 - digits.length()) + digits;
    }
}
