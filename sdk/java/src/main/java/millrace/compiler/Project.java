package millrace.compiler;

import millrace.api.Answer;
import millrace.api.KafkaRecord;
import millrace.api.LookupResult;
import millrace.api.RichFunction;
import millrace.api.TimeWindow;
import millrace.values.ReflectedShape;

import java.io.File;
import java.io.IOException;
import java.lang.reflect.Field;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The classes of a project that its main class refers to, directly or not. */
final class Project {
    final String mainClass;

    /** The content of each class file, as Latin-1, by the name of its class. */
    private final Map<String, String> used = new TreeMap<>();

    Project(Path classes, String mainClass) throws IOException {
        this.mainClass = mainClass;
        Map<String, String> unused = new TreeMap<>();
        try (Stream<Path> files = Files.walk(classes)) {
            for (Path file : files.filter(path -> path.toString().endsWith(".class")).toList()) {
                String name =
                        classes.relativize(file)
                                .toString()
                                .replace(File.separatorChar, '.')
                                .replaceFirst("\\.class$", "");
                if (!name.startsWith("millrace.")) {
                    unused.put(name, Files.readString(file, StandardCharsets.ISO_8859_1));
                }
            }
        }
        if (!unused.containsKey(mainClass)) {
            throw new IOException(
                    "the project has no class "
                            + mainClass
                            + ": set millrace.mainClass in pom.xml");
        }
        use(mainClass, unused);
    }

    private void use(String name, Map<String, String> unused) {
        String content = unused.remove(name);
        used.put(name, content);
        for (String other : List.copyOf(unused.keySet())) {
            if (unused.containsKey(other) && content.contains(other.replace('.', '/'))) {
                use(other, unused);
            }
        }
    }

    boolean has(String name) {
        return used.containsKey(name);
    }

    /** Returns whether the project or a field of its values names one of these classes. */
    boolean uses(Pattern classes) {
        return used.values().stream().anyMatch(content -> classes.matcher(content).find())
                || shapes().stream()
                        .flatMap(shape -> shape.fields().stream())
                        .anyMatch(
                                field ->
                                        classes.matcher(
                                                        field.getGenericType()
                                                                .getTypeName()
                                                                .replace('.', '/'))
                                                .find());
    }

    /**
     * Returns the classes that may be values: the project's, those of their fields, and the SDK's.
     */
    List<ReflectedShape> shapes() {
        Map<String, ReflectedShape> shapes = new TreeMap<>();
        Deque<String> names = new ArrayDeque<>(used.keySet());
        names.addAll(
                List.of(
                        KafkaRecord.class.getName(),
                        Answer.class.getName(),
                        LookupResult.class.getName(),
                        TimeWindow.class.getName()));
        while (!names.isEmpty()) {
            String name = names.pop();
            if (!shapes.containsKey(name)
                    && ReflectedShape.find(name) instanceof ReflectedShape shape
                    && !RichFunction.class.isAssignableFrom(shape.type())) {
                shapes.put(name, shape);
                for (Field field : shape.fields()) {
                    names.addAll(
                            List.of(field.getGenericType().getTypeName().split("[<>,\\[\\] ]+")));
                }
            }
        }
        return List.copyOf(shapes.values());
    }
}
