package millrace.compiler;

import org.teavm.diagnostics.DefaultProblemTextConsumer;
import org.teavm.diagnostics.Problem;
import org.teavm.model.CallLocation;
import org.teavm.model.MethodReference;
import org.teavm.model.TextLocation;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/** Explains why TeaVM cannot compile a project, at the lines of the project that lead there. */
final class Problems {
    /** Maximum number of problems that are shown. */
    private static final int SHOWN_MAX = 20;

    private static final List<Integer> TESTED_JDKS = List.of(17, 21, 25);

    private Problems() {}

    static String describe(
            List<Problem> problems, org.teavm.callgraph.CallGraph calls, Project project) {
        Set<String> texts = new LinkedHashSet<>();
        for (Problem problem : problems) {
            DefaultProblemTextConsumer text = new DefaultProblemTextConsumer();
            problem.render(text);
            StringBuilder message = new StringBuilder(text.getText());
            for (String frame : origin(problem.getLocation(), calls, project)) {
                message.append("\n    at ").append(frame);
            }
            texts.add(message.toString());
        }
        return texts.stream().limit(SHOWN_MAX).collect(Collectors.joining("\n", "", "\n"))
                + "WebAssembly has only a part of Java's class library: see the limits in the"
                + " README of the SDK."
                + (TESTED_JDKS.contains(Runtime.version().feature()) ? "" : " " + aboutJdk());
    }

    static String aboutJdk() {
        return "The SDK takes classes from your JDK, which is "
                + Runtime.version().feature()
                + ". If that is the cause, set JAVA_HOME to one of the versions "
                + TESTED_JDKS
                + ".";
    }

    /** Returns the frame of a call, and that of its nearest caller in the project. */
    static List<String> origin(
            CallLocation start, org.teavm.callgraph.CallGraph calls, Project project) {
        if (start == null || start.getMethod() == null) {
            return List.of();
        }
        Deque<CallLocation> places = new ArrayDeque<>(List.of(start));
        Set<MethodReference> seen = new HashSet<>();
        while (!places.isEmpty()) {
            CallLocation place = places.pop();
            if (project.has(place.getMethod().getClassName())) {
                return place == start ? List.of(frame(start)) : List.of(frame(start), frame(place));
            }
            var node = calls.getNode(place.getMethod());
            if (node == null || !seen.add(place.getMethod())) {
                continue;
            }
            for (var site : node.getCallerCallSites()) {
                for (var caller : site.getCallers()) {
                    TextLocation line = site.getLocations(caller).stream().findFirst().orElse(null);
                    places.add(new CallLocation(caller.getMethod(), line));
                }
            }
        }
        return List.of(frame(start));
    }

    private static String frame(CallLocation place) {
        TextLocation line = place.getSourceLocation();
        String where = line == null ? "" : "(" + line.getFileName() + ":" + line.getLine() + ")";
        return place.getMethod().getClassName() + "." + place.getMethod().getName() + where;
    }
}
