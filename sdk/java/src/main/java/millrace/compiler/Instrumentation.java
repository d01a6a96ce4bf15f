package millrace.compiler;

import millrace.wasm.Arithmetic;
import millrace.wasm.Lines;

import org.teavm.model.ClassHolder;
import org.teavm.model.ClassHolderTransformer;
import org.teavm.model.ClassHolderTransformerContext;
import org.teavm.model.FieldReference;
import org.teavm.model.Instruction;
import org.teavm.model.MethodHolder;
import org.teavm.model.MethodReference;
import org.teavm.model.TextLocation;
import org.teavm.model.ValueType;
import org.teavm.model.instructions.BinaryInstruction;
import org.teavm.model.instructions.BinaryOperation;
import org.teavm.model.instructions.InvokeInstruction;
import org.teavm.model.instructions.NumericOperandType;
import org.teavm.model.instructions.PutFieldInstruction;
import org.teavm.model.instructions.StringConstantInstruction;

import java.util.regex.Pattern;

/**
 * Makes code fail as on the JVM: with the user's line, and with an exception for a division by
 * zero.
 */
final class Instrumentation implements ClassHolderTransformer {
    private static final Pattern OF_RUNTIME =
            Pattern.compile("(org\\.teavm|millrace|java(?!\\.lang\\.Math$))\\..*");

    private final Project project;

    Instrumentation(Project project) {
        this.project = project;
    }

    @Override
    public void transformClass(ClassHolder type, ClassHolderTransformerContext context) {
        if (OF_RUNTIME.matcher(type.getName()).matches()) {
            return;
        }
        for (MethodHolder method : type.getMethods()) {
            Bodies.instructions(method).forEach(Instrumentation::checkDivision);
            if (project.has(type.getName())) {
                noteLines(method);
            }
        }
    }

    private static void checkDivision(Instruction instruction) {
        if (instruction instanceof BinaryInstruction binary
                && (binary.getOperation() == BinaryOperation.DIVIDE
                        || binary.getOperation() == BinaryOperation.MODULO)
                && (binary.getOperandType() == NumericOperandType.INT
                        || binary.getOperandType() == NumericOperandType.LONG)) {
            Class<?> type =
                    binary.getOperandType() == NumericOperandType.INT ? int.class : long.class;
            String name = binary.getOperation() == BinaryOperation.DIVIDE ? "divide" : "modulo";
            InvokeInstruction call =
                    Bodies.call(
                            new MethodReference(Arithmetic.class, name, type, type, type),
                            binary.getReceiver(),
                            binary.getFirstOperand(),
                            binary.getSecondOperand());
            call.setLocation(binary.getLocation());
            binary.replace(call);
        }
    }

    /**
     * Sets {@link Lines#current} where a block or a line begins, and after a call, which may have
     * changed it.
     */
    private static void noteLines(MethodHolder method) {
        TextLocation noted = null;
        for (Instruction instruction : Bodies.instructions(method)) {
            TextLocation location = instruction.getLocation();
            if (location != null
                    && location.getFileName() != null
                    && location.getLine() > 0
                    && !location.equals(noted)) {
                note(method, instruction);
                noted = location;
            }
            if (instruction instanceof InvokeInstruction || instruction.getNext() == null) {
                noted = null;
            }
        }
    }

    private static void note(MethodHolder method, Instruction instruction) {
        TextLocation location = instruction.getLocation();
        String file = location.getFileName().substring(location.getFileName().lastIndexOf('/') + 1);
        StringConstantInstruction line = new StringConstantInstruction();
        line.setConstant(
                method.getOwnerName()
                        + ";"
                        + method.getName()
                        + ";"
                        + file
                        + ";"
                        + location.getLine());
        line.setReceiver(method.getProgram().createVariable());
        PutFieldInstruction put = new PutFieldInstruction();
        put.setField(new FieldReference(Lines.class.getName(), "current"));
        put.setFieldType(ValueType.parse(String.class));
        put.setValue(line.getReceiver());
        instruction.insertPrevious(line);
        instruction.insertPrevious(put);
    }
}
