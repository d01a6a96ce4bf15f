package millrace.wasm;

import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The job's environment variables, which are set after the builder has run. */
public final class Variables {
    private static final List<String> READ_BY_BUILDER = new ArrayList<>();

    private static Map<String, String> values;

    private Variables() {}

    @Replaces("java.lang.System")
    public static String getenv(String name) {
        if (values == null) {
            READ_BY_BUILDER.add(name);
            return null;
        }
        return values.get(name);
    }

    /** Sets the variables, once. Fails if the builder has missed one of them. */
    static void load() {
        if (values != null) {
            return;
        }

        String request =
                ValueWriter.text(Map.of("variables", READ_BY_BUILDER), ValueWriter.Mode.PLAIN);
        List<?> pairs = (List<?>) ValueReader.read(Exports.ask(request));

        values = new HashMap<>();
        for (Object item : pairs) {
            List<?> pair = (List<?>) item;
            values.put((String) pair.get(0), (String) pair.get(1));
        }
    }
}
