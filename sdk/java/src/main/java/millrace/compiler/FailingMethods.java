package millrace.compiler;

import org.teavm.dependency.DependencyInfo;
import org.teavm.interop.Import;
import org.teavm.model.AnnotationReader;
import org.teavm.model.BasicBlock;
import org.teavm.model.Instruction;
import org.teavm.model.MethodReader;
import org.teavm.model.MethodReference;
import org.teavm.model.Program;
import org.teavm.model.instructions.ExitInstruction;
import org.teavm.model.instructions.InvocationType;
import org.teavm.model.instructions.InvokeInstruction;
import org.teavm.model.instructions.StringConstantInstruction;
import org.teavm.model.util.ProgramUtils;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Finds the methods that cannot return without using something that WebAssembly lacks. Methods that
 * only might use it are too many to report: they include {@code String.format}.
 */
final class FailingMethods {
    /** The messages with which the SDK's replacements reject a feature. */
    private static final Pattern REJECTION =
            Pattern.compile("WebAssembly (lacks|has no)|needs JavaScript");

    private final DependencyInfo reached;
    private final Map<MethodReference, Boolean> known = new HashMap<>();

    FailingMethods(DependencyInfo reached) {
        this.reached = reached;
    }

    boolean alwaysFails(MethodReference caller, InvokeInstruction call) {
        List<MethodReader> targets = targets(caller, call);
        for (MethodReader target : targets) {
            if (!alwaysFails(target)) {
                return false;
            }
        }
        return !targets.isEmpty();
    }

    /** Returns the methods that a call can run. */
    private List<MethodReader> targets(MethodReference caller, InvokeInstruction call) {
        if (call.getType() == InvocationType.SPECIAL) {
            MethodReader target = reached.getClassSource().resolve(call.getMethod());
            return target == null ? List.of() : List.of(target);
        }

        List<MethodReader> targets = new ArrayList<>();
        for (var site : reached.getCallGraph().getNode(caller).getCallSites()) {
            for (var called : site.getCalledMethods()) {
                if (called.getMethod().getDescriptor().equals(call.getMethod().getDescriptor())) {
                    MethodReader target = reached.getClassSource().resolve(called.getMethod());
                    if (target != null && target.getProgram() != null) {
                        targets.add(target);
                    }
                }
            }
        }
        return targets;
    }

    private boolean alwaysFails(MethodReader method) {
        MethodReference reference = method.getReference();
        if (!known.containsKey(reference)) {
            // A recursive call counts as one that returns.
            known.put(reference, false);
            known.put(
                    reference, method.getProgram() == null ? isTrap(method) : allPathsFail(method));
        }
        return known.get(reference);
    }

    /** The linker turns TeaVM's imports from JavaScript's Date into traps. */
    private static boolean isTrap(MethodReader method) {
        AnnotationReader imported = method.getAnnotations().get(Import.class.getName());
        return imported != null
                && imported.getValue("module") != null
                && imported.getValue("module").getString().equals("teavmDate");
    }

    private boolean allPathsFail(MethodReader method) {
        Program program = ProgramUtils.copy(method.getProgram());
        var flow = ProgramUtils.buildControlFlowGraph(program);
        Deque<Integer> pending = new ArrayDeque<>(List.of(0));
        Set<Integer> seen = new HashSet<>(pending);

        boolean hasFailure = false;
        while (!pending.isEmpty()) {
            BasicBlock block = program.basicBlockAt(pending.pop());
            if (fails(method.getReference(), block)) {
                hasFailure = true;
            } else if (block.getLastInstruction() instanceof ExitInstruction) {
                return false;
            } else {
                for (int next : flow.outgoingEdges(block.getIndex())) {
                    if (seen.add(next)) {
                        pending.add(next);
                    }
                }
            }
        }
        return hasFailure;
    }

    private boolean fails(MethodReference method, BasicBlock block) {
        for (Instruction instruction : block) {
            if (instruction instanceof StringConstantInstruction text
                    && REJECTION.matcher(text.getConstant()).find()) {
                return true;
            }
            if (instruction instanceof InvokeInstruction call && alwaysFails(method, call)) {
                return true;
            }
        }
        return false;
    }
}
