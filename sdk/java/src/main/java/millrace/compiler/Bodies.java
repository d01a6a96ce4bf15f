package millrace.compiler;

import org.teavm.model.ClassHierarchy;
import org.teavm.model.ClassHolder;
import org.teavm.model.ElementModifier;
import org.teavm.model.Instruction;
import org.teavm.model.MethodHolder;
import org.teavm.model.MethodReference;
import org.teavm.model.Program;
import org.teavm.model.Variable;
import org.teavm.model.emit.ProgramEmitter;
import org.teavm.model.instructions.BinaryInstruction;
import org.teavm.model.instructions.InvocationType;
import org.teavm.model.instructions.InvokeInstruction;

import java.util.ArrayList;
import java.util.List;

/** Gives methods new bodies. */
final class Bodies {
    private Bodies() {}

    /** Discards a method's body, and whatever told TeaVM to implement it. */
    static ProgramEmitter rewrite(MethodHolder method, ClassHierarchy hierarchy) {
        method.getModifiers().remove(ElementModifier.NATIVE);
        List<String> annotations = new ArrayList<>();
        method.getAnnotations().all().forEach(annotation -> annotations.add(annotation.getType()));
        annotations.forEach(method.getAnnotations()::remove);
        return ProgramEmitter.create(method, hierarchy);
    }

    /** Rewrites the only method with this name. */
    static ProgramEmitter rewrite(ClassHolder type, String name, ClassHierarchy hierarchy) {
        return rewrite(
                type.getMethods().stream()
                        .filter(method -> method.getName().equals(name))
                        .findFirst()
                        .orElseThrow(),
                hierarchy);
    }

    /** Returns a copy of a method's instructions, so that the caller may change them. */
    static List<Instruction> instructions(MethodHolder method) {
        return method.getProgram() == null ? List.of() : instructions(method.getProgram());
    }

    static List<Instruction> instructions(Program program) {
        List<Instruction> instructions = new ArrayList<>();
        program.getBasicBlocks().forEach(block -> block.forEach(instructions::add));
        return instructions;
    }

    /** Calls a static method instead of an operator. */
    static void replace(BinaryInstruction binary, MethodReference method) {
        InvokeInstruction call =
                call(
                        method,
                        binary.getReceiver(),
                        binary.getFirstOperand(),
                        binary.getSecondOperand());
        call.setLocation(binary.getLocation());
        binary.replace(call);
    }

    static InvokeInstruction call(
            MethodReference method, Variable receiver, Variable... arguments) {
        InvokeInstruction call = new InvokeInstruction();
        call.setType(InvocationType.SPECIAL);
        call.setMethod(method);
        call.setReceiver(receiver);
        call.setArguments(arguments);
        return call;
    }
}
