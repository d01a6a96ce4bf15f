package millrace.wasm;

import java.io.IOException;
import java.io.InputStream;
import java.io.StringReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collections;
import java.util.Enumeration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.MissingResourceException;
import java.util.Properties;
import java.util.ResourceBundle;
import java.util.Set;

/** A ResourceBundle of the files of properties among the resources. */
public final class Bundles extends ResourceBundle {
    private static final String BUNDLE = "java.util.ResourceBundle";

    /** The bundles that have been found, by their names and locales. */
    private static final Map<String, Bundles> FOUND = new HashMap<>();

    /** The entries of the file, and of those for more general locales. */
    private final Properties entries = new Properties();

    private final String name;
    private Locale locale;

    private Bundles(String name, Locale wanted) {
        this.name = name;
        String language = wanted.getLanguage();
        for (Locale each :
                List.of(
                        Locale.ROOT,
                        new Locale(language),
                        new Locale(language, wanted.getCountry()),
                        wanted)) {
            String suffix = each.toString().isEmpty() ? "" : "_" + each;
            String file = name.replace('.', '/') + suffix + ".properties";
            try (InputStream input = ClassLoader.getSystemResourceAsStream(file)) {
                if (input != null) {
                    entries.load(new StringReader(decode(input.readAllBytes())));
                    locale = each;
                }
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        }
    }

    private static String decode(byte[] bytes) {
        String text = new String(bytes, StandardCharsets.UTF_8);
        return Arrays.equals(text.getBytes(StandardCharsets.UTF_8), bytes)
                ? text
                : new String(bytes, StandardCharsets.ISO_8859_1);
    }

    /** Java does not let a subclass declare these three. */
    public static final class Lookup {
        private Lookup() {}

        @Replaces(BUNDLE)
        public static ResourceBundle getBundle(String name) {
            return getBundle(name, Locale.getDefault());
        }

        @Replaces(BUNDLE)
        public static ResourceBundle getBundle(String name, Locale locale, ClassLoader loader) {
            return getBundle(name, locale);
        }

        @Replaces(BUNDLE)
        public static ResourceBundle getBundle(String name, Locale locale) {
            return FOUND.computeIfAbsent(name + " " + locale, key -> find(name, locale));
        }

        @Replaces(value = BUNDLE, isMissing = true)
        public static Set<String> keySet(ResourceBundle bundle) {
            return new HashSet<>(Collections.list(bundle.getKeys()));
        }
    }

    private static Bundles find(String name, Locale locale) {
        Bundles bundle = new Bundles(name, locale);
        if (bundle.locale == null
                || (bundle.locale.equals(Locale.ROOT) && !locale.equals(Locale.ROOT))) {
            bundle = new Bundles(name, Locale.getDefault());
        }
        if (bundle.locale == null) {
            throw new MissingResourceException(
                    "no resource has the bundle "
                            + name
                            + " for the locale "
                            + locale
                            + ": WebAssembly finds only files of properties, and no classes",
                    name + "_" + locale,
                    "");
        }
        return bundle;
    }

    @Override
    protected Object handleGetObject(String key) {
        return entries.get(key);
    }

    @Override
    public Enumeration<String> getKeys() {
        return Collections.enumeration(entries.stringPropertyNames());
    }

    @Override
    public Locale getLocale() {
        return locale;
    }

    @Override
    public String getBaseBundleName() {
        return name;
    }
}
