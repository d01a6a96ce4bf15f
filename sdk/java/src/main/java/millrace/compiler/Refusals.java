package millrace.compiler;

import org.teavm.dependency.DependencyInfo;
import org.teavm.diagnostics.Problem;
import org.teavm.diagnostics.ProblemSeverity;
import org.teavm.model.CallLocation;
import org.teavm.model.MethodReference;
import org.teavm.model.TextLocation;

import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Pattern;

/** Finds calls that TeaVM would compile, but that would give other results than on the JVM. */
final class Refusals {
    /** These would find nothing. */
    private static final Pattern REFLECTION =
            Pattern.compile(
                    "get(Declared)?(Field|Method|Constructor)s?|get(Declared)?Classes"
                            + "|getTypeParameters|newInstance");

    /** TeaVM's results of these are exact. */
    private static final Pattern EXACT = Pattern.compile("sqrt|log|IEEEremainder");

    private Refusals() {}

    static List<Problem> find(DependencyInfo reached, Project project) {
        List<Problem> problems = new ArrayList<>();
        for (MethodReference method : reached.getReachableMethods()) {
            String reason = reason(method);
            var node = reason == null ? null : reached.getCallGraph().getNode(method);
            if (node == null) {
                continue;
            }
            for (var site : node.getCallerCallSites()) {
                for (var caller : site.getCallers()) {
                    String owner = caller.getMethod().getClassName();
                    // Libraries ask for a class to learn whether they can do without it.
                    if (method.getName().equals("forName")
                            ? project.has(owner)
                            : !ClassLoading.isOfPlatform(owner)) {
                        TextLocation line =
                                site.getLocations(caller).stream().findFirst().orElse(null);
                        problems.add(
                                new Problem(
                                        ProblemSeverity.ERROR,
                                        new CallLocation(caller.getMethod(), line),
                                        method.getClassName() + "." + method.getName() + reason,
                                        new Object[0]));
                    }
                }
            }
        }
        return problems;
    }

    private static String reason(MethodReference method) {
        String name = method.getName();
        if (method.getClassName().equals("java.lang.Class")
                && (REFLECTION.matcher(name).matches() || name.equals("forName"))) {
            return " needs reflection, which WebAssembly lacks: name the class or its members in"
                    + " the code. For JSON, use Format.json instead of a library.";
        }
        if (method.getClassName().equals("java.lang.StrictMath")
                && !EXACT.matcher(name).matches()
                && isNativeInJdk(name)) {
            return " is native code in this JDK, and its last bit could differ: use Math, or build"
                    + " with JDK 21 or later.";
        }
        return null;
    }

    private static boolean isNativeInJdk(String name) {
        return Arrays.stream(StrictMath.class.getMethods())
                .anyMatch(
                        own -> own.getName().equals(name) && Modifier.isNative(own.getModifiers()));
    }
}
