package millrace.compiler;

import millrace.wasm.Exports;

import org.teavm.backend.wasm.WasmGCTarget;
import org.teavm.backend.wasm.model.WasmModule;
import org.teavm.diagnostics.Problem;
import org.teavm.model.PreOptimizingClassHolderSource;
import org.teavm.model.ReferenceCache;
import org.teavm.parsing.ClasspathClassHolderSource;
import org.teavm.parsing.resource.ResourceProvider;
import org.teavm.vm.MemoryBuildTarget;
import org.teavm.vm.TeaVM;
import org.teavm.vm.TeaVMBuilder;
import org.teavm.vm.TeaVMOptimizationLevel;

import java.io.File;
import java.io.IOException;
import java.net.URISyntaxException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Compiles a project's classes to a WebAssembly module with TeaVM. Maven runs it with the project's
 * class path.
 */
public final class Compiler {
    private Compiler() {}

    /** Takes the folder of the classes, the name of the main class, and the file to write. */
    public static void main(String[] args)
            throws IOException, NoSuchAlgorithmException, URISyntaxException {
        Path output = Path.of(args[2]);
        Path stamp = Path.of(args[2] + ".inputs");
        Path report = Path.of(args[2] + ".warnings");
        List<File> classPath = new ArrayList<>();
        for (URL entry : ((URLClassLoader) Compiler.class.getClassLoader()).getURLs()) {
            classPath.add(new File(entry.toURI()));
        }
        String inputs = args[1] + " " + Runtime.version() + " " + digest(classPath);
        boolean isCurrent =
                Files.exists(output)
                        && Files.exists(report)
                        && Files.exists(stamp)
                        && Files.readString(stamp).equals(inputs);
        if (!isCurrent) {
            Files.deleteIfExists(stamp);
            Project project = new Project(Path.of(args[0]), args[1]);
            List<String> warnings = new ArrayList<>();
            Files.write(output, compileWithMostValues(project, classPath, warnings));
            Files.write(report, warnings);
            Files.writeString(stamp, inputs);
        }

        for (String warning : Files.readAllLines(report)) {
            System.err.println(Warnings.PREFIX + warning);
        }
    }

    private static String digest(List<File> classPath)
            throws IOException, NoSuchAlgorithmException {
        MessageDigest digest = MessageDigest.getInstance("SHA-256");
        for (File entry : classPath) {
            try (Stream<Path> files = Files.walk(entry.toPath())) {
                for (Path file : files.filter(Files::isRegularFile).sorted().toList()) {
                    // Maven writes unchanged classes again, but leaves libraries alone.
                    String version = entry.isFile() ? " " + entry.lastModified() : " ";
                    digest.update((file + version).getBytes(StandardCharsets.UTF_8));
                    digest.update(entry.isFile() ? new byte[0] : Files.readAllBytes(file));
                }
            }
        }
        return HexFormat.of().formatHex(digest.digest());
    }

    /**
     * A library's class may look like a value, but have a constructor that WebAssembly cannot run.
     */
    private static byte[] compileWithMostValues(
            Project project, List<File> classPath, List<String> warnings) throws IOException {
        try {
            return compile(project, classPath, warnings);
        } catch (IOException | RuntimeException problems) {
            Set<String> dropped = project.dropLibraryValues();
            if (dropped.isEmpty()) {
                throw problems;
            }

            byte[] module = compile(project, classPath, warnings);
            warnings.add(
                    "not all of the library classes "
                            + dropped
                            + " can be serialized. To use one as a record, a key or a state,"
                            + " declare a field of its type in one of your own records");
            return module;
        }
    }

    private static byte[] compile(Project project, List<File> classPath, List<String> warnings)
            throws IOException {
        WasmGCTarget target = new WasmGCTarget();
        target.setStrict(true);
        target.setBufferHeapMinSize(Linker.BUFFER_HEAP_BYTES);
        List<WasmModule> modules = new ArrayList<>();
        target.contributeToCodeGen((context, registry) -> modules.add(context.module()));
        ClassLoader loader = Compiler.class.getClassLoader();
        ResourceFiles files = new ResourceFiles(project, classPath);
        ReferenceCache references = new ReferenceCache();
        try (ResourceProvider resources = ResourceProvider.ofClassPath(classPath)) {
            TeaVM vm =
                    new TeaVMBuilder(target)
                            .setClassLoader(loader)
                            .setReferenceCache(references)
                            .setResourceProvider(resources)
                            .setClassSource(
                                    new PreOptimizingClassHolderSource(
                                            new JdkClasses(
                                                    new ClasspathClassHolderSource(
                                                            resources, references, loader),
                                                    references)))
                            .setStrict(true)
                            .build();
            vm.setOptimizationLevel(TeaVMOptimizationLevel.FULL);
            Properties properties = new Properties();
            properties.setProperty("java.util.Locale.default", "en_US");
            vm.setProperties(properties);
            // All plugins but the one for JavaScript's objects.
            new org.teavm.platform.plugin.PlatformPlugin().install(vm);
            new org.teavm.classlib.impl.JCLPlugin().install(vm);
            vm.add(new Replacements());
            vm.add(new LibraryPatches(project));
            vm.add(new LoggerPatches());
            vm.add(files);
            vm.add(RecordMethods.BOOTSTRAP, new RecordMethods());
            vm.add(new JdkTables());
            vm.add(new Tables());
            vm.add(new HiddenFields());
            vm.add(new DirectMemory());
            vm.add(new ClassLoading());
            vm.add(new Instrumentation(project));
            vm.add(new ShapeGenerator(project.shapes()));
            vm.setEntryPoint(Exports.class.getName());
            vm.build(new MemoryBuildTarget(), "unlinked.wasm");
            List<Problem> problems = Refusals.find(vm.getDependencyInfo(), project);
            problems.addAll(vm.getProblemProvider().getSevereProblems());
            if (!problems.isEmpty()) {
                throw new IOException(
                        "\n"
                                + Problems.describe(
                                        problems, vm.getDependencyInfo().getCallGraph(), project));
            }
            warnings.addAll(Warnings.find(vm.getDependencyInfo(), project));
        }
        return Linker.link(modules.get(0), files.contents());
    }
}
