package millrace.wasm;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/** Gives {@link java.text.Normalizer} the data that the JDK would load from its resources. */
public final class Normalization {
    private Normalization() {}

    private static native String nfc();

    private static native String nfkc();

    @Replaces("jdk.internal.icu.impl.ICUBinary")
    public static ByteBuffer getRequiredData(String path) {
        String data = path.endsWith("/nfkc.nrm") ? nfkc() : nfc();
        return ByteBuffer.wrap(data.getBytes(StandardCharsets.ISO_8859_1));
    }
}
