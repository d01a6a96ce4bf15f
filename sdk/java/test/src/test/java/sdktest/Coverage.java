package sdktest;

import org.teavm.asm.ClassReader;
import org.teavm.asm.Handle;
import org.teavm.asm.Type;
import org.teavm.asm.tree.AbstractInsnNode;
import org.teavm.asm.tree.ClassNode;
import org.teavm.asm.tree.InvokeDynamicInsnNode;
import org.teavm.asm.tree.MethodInsnNode;
import org.teavm.asm.tree.MethodNode;

import java.io.IOException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Finds the public methods of the API that some classes neither call nor implement. */
final class Coverage {
    private static final String API = "millrace.api.";

    private final Compiled classes;
    private final Set<String> used = new HashSet<>();

    private Coverage(Compiled classes) {
        this.classes = classes;
    }

    static List<String> unused(Compiled classes) throws IOException, ClassNotFoundException {
        Coverage coverage = new Coverage(classes);
        for (Path file : Compiled.filesIn(classes.folder.resolve("oracle"), ".class")) {
            ClassNode type = new ClassNode();
            new ClassReader(Files.readAllBytes(file)).accept(type, 0);
            for (MethodNode method : type.methods) {
                coverage.read(type, method);
            }
        }
        List<String> unused = new ArrayList<>();
        for (Path file : Compiled.filesIn(Path.of("target/classes/millrace/api"), ".class")) {
            Class<?> type =
                    classes.named(API + file.getFileName().toString().replace(".class", ""));
            for (Method method : type.getDeclaredMethods()) {
                if (isOffered(method) && !coverage.used.contains(shown(method))) {
                    unused.add(shown(method));
                }
            }
        }
        return unused;
    }

    /** A method that overrides another is offered by that one. */
    private static boolean isOffered(Method method) {
        Class<?> type = method.getDeclaringClass();
        return Modifier.isPublic(type.getModifiers())
                && (type.getEnclosingClass() == null
                        || Modifier.isPublic(type.getEnclosingClass().getModifiers()))
                && Modifier.isPublic(method.getModifiers())
                && Stream.of(type.getDeclaredMethods())
                        .noneMatch(
                                other ->
                                        other.isBridge()
                                                && other.getName().equals(method.getName())
                                                && other.getParameterCount()
                                                        == method.getParameterCount())
                && !(type.isEnum() && Modifier.isStatic(method.getModifiers()))
                && declarations(type, method.getName(), Type.getMethodDescriptor(method)).size()
                        == 1;
    }

    private void read(ClassNode type, MethodNode method) throws ClassNotFoundException {
        use(type.name, method.name, method.desc);
        for (AbstractInsnNode instruction : method.instructions) {
            if (instruction instanceof MethodInsnNode call) {
                use(call.owner, call.name, call.desc);
            } else if (instruction instanceof InvokeDynamicInsnNode lambda
                    && lambda.bsmArgs.length > 1
                    && lambda.bsmArgs[0] instanceof Type signature
                    && lambda.bsmArgs[1] instanceof Handle body) {
                use(
                        Type.getReturnType(lambda.desc).getInternalName(),
                        lambda.name,
                        signature.getDescriptor());
                use(body.getOwner(), body.getName(), body.getDesc());
            }
        }
    }

    private void use(String owner, String name, String descriptor) throws ClassNotFoundException {
        if (!owner.startsWith("[")) {
            declarations(classes.named(owner.replace('/', '.')), name, descriptor)
                    .forEach(method -> used.add(shown(method)));
        }
    }

    private static Set<Method> declarations(Class<?> type, String name, String descriptor) {
        Set<Method> found = new HashSet<>();
        for (Method method : type.getDeclaredMethods()) {
            if (method.getName().equals(name)
                    && Type.getMethodDescriptor(method).equals(descriptor)) {
                found.add(method);
            }
        }
        Stream.concat(Stream.ofNullable(type.getSuperclass()), Stream.of(type.getInterfaces()))
                .forEach(parent -> found.addAll(declarations(parent, name, descriptor)));
        return found;
    }

    private static String shown(Method method) {
        return method.getDeclaringClass().getName().replace(API, "")
                + "."
                + method.getName()
                + Stream.of(method.getParameterTypes())
                        .map(Class::getSimpleName)
                        .collect(Collectors.joining(",", "(", ")"));
    }
}
