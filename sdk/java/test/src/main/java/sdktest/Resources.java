package sdktest;

import millrace.api.MapFunction;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.ResourceBundle;
import java.util.Scanner;
import java.util.ServiceLoader;
import java.util.TreeSet;

/** Probes of the ways in which programs read the files of their class path. */
public final class Resources {
    /** The provider of a service. */
    public static final class Polite implements Greeter {
        @Override
        public String greet() {
            return "good day";
        }
    }

    private Resources() {}

    static void addTo(Map<String, MapFunction<Integer, Object>> probes) {
        Class<?> type = Resources.class;
        ClassLoader loader = type.getClassLoader();
        probes.put("properties", zero -> properties("/tax.properties").toString());
        probes.put(
                "resource of a library",
                zero ->
                        properties("/META-INF/maven/org.slf4j/slf4j-api/pom.properties")
                                .toString());
        probes.put(
                "names of resources",
                zero ->
                        Arrays.asList(
                                text(type.getResourceAsStream("words_de.properties")),
                                text(type.getResourceAsStream("../tax.properties")),
                                text(type.getResourceAsStream("empty.txt")),
                                text(type.getResourceAsStream("tax.properties")),
                                text(loader.getResourceAsStream("/tax.properties")),
                                text(ClassLoader.getSystemResourceAsStream("tax.properties")),
                                text(
                                        Thread.currentThread()
                                                .getContextClassLoader()
                                                .getResourceAsStream("tax.properties"))));
        probes.put(
                "URLs of resources",
                zero ->
                        Arrays.asList(
                                text(type.getResource("words.properties").openStream()),
                                type.getResource("/none"),
                                Collections.list(loader.getResources("tax.properties")).size()));
        probes.put(
                "lines of a resource",
                zero ->
                        List.of(
                                new BufferedReader(
                                                new InputStreamReader(
                                                        type.getResourceAsStream("/tax.properties"),
                                                        StandardCharsets.UTF_8))
                                        .lines()
                                        .toList(),
                                new Scanner(
                                                type.getResourceAsStream("words_de.properties"),
                                                "UTF-8")
                                        .useDelimiter("\\A")
                                        .next()));
        probes.put("bundle", zero -> List.of(bundle(Locale.GERMANY), bundle(Locale.FRENCH)));
        probes.put("no bundle", zero -> ResourceBundle.getBundle("none"));
        probes.put(
                "service",
                zero -> {
                    List<String> greetings = new ArrayList<>();
                    ServiceLoader.load(Greeter.class).forEach(each -> greetings.add(each.greet()));
                    return greetings;
                });
    }

    private static Properties properties(String name) throws IOException {
        Properties properties = new Properties();
        try (InputStream file = Resources.class.getResourceAsStream(name)) {
            properties.load(file);
        }
        return properties;
    }

    private static String text(InputStream file) throws IOException {
        try (file) {
            return file == null ? null : new String(file.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    private static String bundle(Locale locale) {
        ResourceBundle words = ResourceBundle.getBundle("sdktest.words", locale);
        return words.getString("greeting")
                + words.getString("farewell")
                + words.getLocale()
                + new TreeSet<>(words.keySet());
    }
}
