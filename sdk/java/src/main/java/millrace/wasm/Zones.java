package millrace.wasm;

import java.io.ByteArrayInputStream;
import java.io.DataInput;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.ZoneId;
import java.time.zone.ZoneRules;
import java.time.zone.ZoneRulesException;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/** The rules of time zones, from the {@code tzdb.dat} of the JDK that built the component. */
public final class Zones {
    private static final String PROVIDER = "java.time.zone.ZoneRulesProvider";
    private static final Map<String, byte[]> ENCODED = new HashMap<>();
    private static final Map<String, ZoneRules> DECODED = new HashMap<>();

    static {
        try {
            index(input(table().getBytes(StandardCharsets.ISO_8859_1)));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private Zones() {}

    private static native String table();

    /** The compiler makes this call the JDK's decoder, which is not public. */
    private static native Object decode(DataInput rules);

    private static DataInput input(byte[] bytes) {
        return new DataInputStream(new ByteArrayInputStream(bytes));
    }

    /** The file has a header, the versions, the zones, the rules, and which zone has which. */
    private static void index(DataInput file) throws IOException {
        file.readByte();
        file.readUTF();
        texts(file);
        String[] zones = texts(file);
        byte[][] rules = new byte[file.readShort()][];
        for (int i = 0; i < rules.length; i++) {
            rules[i] = new byte[file.readShort()];
            file.readFully(rules[i]);
        }
        for (int left = file.readShort(); left > 0; left--) {
            ENCODED.put(zones[file.readShort()], rules[file.readShort()]);
        }
    }

    private static String[] texts(DataInput file) throws IOException {
        String[] texts = new String[file.readShort()];
        for (int i = 0; i < texts.length; i++) {
            texts[i] = file.readUTF();
        }
        return texts;
    }

    @Replaces(PROVIDER)
    public static Set<String> getAvailableZoneIds() {
        return Collections.unmodifiableSet(ENCODED.keySet());
    }

    @Replaces(PROVIDER)
    public static ZoneRules getRules(String zone, boolean forCaching) {
        if (!ENCODED.containsKey(zone)) {
            throw new ZoneRulesException("Unknown time-zone ID: " + zone);
        }
        return DECODED.computeIfAbsent(zone, id -> (ZoneRules) decode(input(ENCODED.get(id))));
    }

    @Replaces("java.time.ZoneId")
    public static ZoneId systemDefault() {
        return ZoneId.of("UTC");
    }
}
