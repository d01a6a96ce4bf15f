package millrace.compiler;

import org.teavm.dependency.DependencyInfo;
import org.teavm.model.CallLocation;
import org.teavm.model.Instruction;
import org.teavm.model.MethodReader;
import org.teavm.model.MethodReference;
import org.teavm.model.Variable;
import org.teavm.model.instructions.GetFieldInstruction;
import org.teavm.model.instructions.InvokeInstruction;
import org.teavm.model.instructions.StringConstantInstruction;
import org.teavm.model.util.ProgramUtils;

import java.nio.charset.Charset;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Finds the reachable calls from a project and its libraries to the JDK that compile, but would
 * fail on a cluster. They do not fail the build, because the program may never make them.
 */
final class Warnings {
    /** {@code millrace build} shows only the lines that have this prefix. */
    static final String PREFIX = "millrace warning: ";

    private static final int SHOWN_MAX = 20;

    /** Methods whose failure {@link FailingMethods} cannot derive from their code. */
    private static final Pattern UNSUPPORTED =
            Pattern.compile(
                    String.join(
                            "|",
                            "java.lang.Thread.start",
                            "java.util.Date.toString",
                            "java.nio.file.Files.\\w+",
                            "java.text.NumberFormat.getCompactNumberInstance"));

    private static final Pattern TAKES_REGEX =
            Pattern.compile(
                    "java.util.regex.Pattern.(compile|matches)"
                            + "|java.lang.String.(matches|replaceAll|replaceFirst|split)");

    private static final Pattern TAKES_CHARSET =
            Pattern.compile(
                    "java.nio.charset.Charset.forName|java.lang.String.(getBytes|<init>)"
                            + "|java.io.(InputStreamReader|OutputStreamWriter).<init>"
                            + "|java.net.URL(En|De)coder.(en|de)code");

    private static final List<String> CHARSETS = List.of("UTF-8", "US-ASCII", "ISO-8859-1");

    /** An escape in a regular expression. */
    private static final Pattern ESCAPE =
            Pattern.compile("\\\\(?:[pP]\\{(?:Is|sc=|script=)(?<name>\\w+)}|b\\{g}|.)");

    private static final List<String> UNSUPPORTED_ESCAPES = List.of("\\X", "\\N", "\\b{g}");

    private final DependencyInfo reached;
    private final Project project;
    private final FailingMethods failing;
    private final Set<String> found = new TreeSet<>();

    private Warnings(DependencyInfo reached, Project project) {
        this.reached = reached;
        this.project = project;
        failing = new FailingMethods(reached);
    }

    static List<String> find(DependencyInfo reached, Project project) {
        Warnings warnings = new Warnings(reached, project);
        for (MethodReference reference : reached.getReachableMethods()) {
            if (!ClassLoading.isOfPlatform(reference.getClassName())
                    && reached.getMethod(reference).isUsed()) {
                warnings.search(reached.getClassSource().resolve(reference));
            }
        }
        return warnings.found.stream().limit(SHOWN_MAX).toList();
    }

    private void search(MethodReader method) {
        if (method == null || method.getProgram() == null) {
            return;
        }

        Map<Variable, String> constants = new HashMap<>();
        for (Instruction instruction :
                Bodies.instructions(ProgramUtils.copy(method.getProgram()))) {
            if (instruction instanceof StringConstantInstruction text) {
                constants.put(text.getReceiver(), text.getConstant());
            } else if (instruction instanceof GetFieldInstruction get
                    && get.getField().getClassName().equals("java.nio.charset.StandardCharsets")) {
                constants.put(get.getReceiver(), get.getField().getFieldName().replace('_', '-'));
            } else if (instruction instanceof InvokeInstruction call) {
                String feature = missingFeature(method.getReference(), call, constants);
                if (feature != null) {
                    add(feature, new CallLocation(method.getReference(), call.getLocation()));
                }
            }
        }
    }

    private void add(String feature, CallLocation place) {
        List<String> frames = Problems.origin(place, reached.getCallGraph(), project);
        found.add(
                feature
                        + " is not supported in WebAssembly, and fails if it runs: at "
                        + String.join(", reached from ", frames)
                        + ". See the limits in the README of the SDK");
    }

    /** Returns what a call needs but WebAssembly lacks, or null. */
    private String missingFeature(
            MethodReference caller, InvokeInstruction call, Map<Variable, String> constants) {
        String name = call.getMethod().getClassName() + "." + call.getMethod().getName();
        if (!name.startsWith("java.")) {
            return null;
        }
        if (UNSUPPORTED.matcher(name).matches() || failing.alwaysFails(caller, call)) {
            return name;
        }

        List<? extends Variable> arguments = call.getArguments();
        if (TAKES_REGEX.matcher(name).matches()) {
            return missingInRegex(constants.getOrDefault(arguments.get(0), ""));
        }
        if (TAKES_CHARSET.matcher(name).matches() && !arguments.isEmpty()) {
            return missingCharset(constants.get(arguments.get(arguments.size() - 1)));
        }
        return null;
    }

    private static String missingInRegex(String regex) {
        Matcher escape = ESCAPE.matcher(regex);
        while (escape.find()) {
            String name = escape.group("name");
            if (UNSUPPORTED_ESCAPES.contains(escape.group()) || (name != null && isScript(name))) {
                return escape.group() + " in a regular expression";
            }
        }
        return null;
    }

    private static boolean isScript(String name) {
        try {
            Character.UnicodeScript.forName(name);
            return true;
        } catch (IllegalArgumentException unknown) {
            return false;
        }
    }

    private static String missingCharset(String name) {
        try {
            return CHARSETS.contains(Charset.forName(name).name()) ? null : "the charset " + name;
        } catch (IllegalArgumentException nullOrUnknown) {
            return null;
        }
    }
}
