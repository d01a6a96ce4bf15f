package millrace.compiler;

import millrace.wasm.Resources;

import org.teavm.model.ClassHolder;
import org.teavm.model.ClassHolderTransformer;
import org.teavm.model.ClassHolderTransformerContext;

import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Collects the files of the class path for {@link Resources}, if the code can read any. */
final class ResourceFiles implements ClassHolderTransformer {
    /** Libraries with large files, which every project has because the SDK needs them. */
    private static final Pattern OF_SDK = Pattern.compile("org/(joda/time|apache/commons/math3)/");

    private final Project project;
    private final List<File> classPath;
    private final ByteArrayOutputStream contents = new ByteArrayOutputStream();
    private final Map<String, String> rows = new TreeMap<>();

    ResourceFiles(Project project, List<File> classPath) {
        this.project = project;
        this.classPath = classPath;
    }

    byte[] contents() {
        return contents.toByteArray();
    }

    @Override
    public void transformClass(ClassHolder type, ClassHolderTransformerContext context) {
        if (!type.getName().equals(Resources.class.getName())) {
            return;
        }
        boolean wantsAll = project.uses(OF_SDK);
        for (File entry : classPath) {
            try {
                if (entry.isDirectory()) {
                    add(entry.toPath(), wantsAll);
                } else if (entry.getName().matches("(?!teavm-).*\\.(jar|zip)")) {
                    try (FileSystem archive = FileSystems.newFileSystem(entry.toPath())) {
                        add(archive.getPath("/"), wantsAll);
                    }
                }
            } catch (IOException error) {
                throw new UncheckedIOException("cannot read the resources in " + entry, error);
            }
        }
        StringBuilder table = new StringBuilder();
        rows.forEach((name, fields) -> table.append('\n').append(name).append(fields));
        Bodies.rewrite(type, "table", context.getHierarchy())
                .constant(table.toString())
                .returnValue();
    }

    private void add(Path root, boolean wantsAll) throws IOException {
        try (Stream<Path> files = Files.walk(root)) {
            for (Path file : files.sorted().toList()) {
                String name = root.relativize(file).toString().replace(File.separatorChar, '/');
                if (Files.isDirectory(file)) {
                    rows.putIfAbsent(
                            name, "\tWebAssembly cannot open a directory, so name its files");
                } else if (name.endsWith(".class")) {
                    continue;
                } else if (!wantsAll && OF_SDK.matcher(name).find()) {
                    rows.put(name, "\tname a class of its library in your own code");
                } else {
                    byte[] bytes = Files.readAllBytes(file);
                    String before = rows.getOrDefault(name, "");
                    rows.put(
                            name,
                            (before.matches("[\t0-9]*") ? before : "")
                                    + ("\t" + contents.size() + "\t" + bytes.length));
                    contents.write(bytes);
                }
            }
        }
    }
}
