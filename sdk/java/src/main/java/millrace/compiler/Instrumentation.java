package millrace.compiler;

import millrace.wasm.Arithmetic;
import millrace.wasm.Internals;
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
import org.teavm.model.Variable;
import org.teavm.model.instructions.ArrayElementType;
import org.teavm.model.instructions.BinaryInstruction;
import org.teavm.model.instructions.BinaryOperation;
import org.teavm.model.instructions.IntegerConstantInstruction;
import org.teavm.model.instructions.InvokeInstruction;
import org.teavm.model.instructions.LongConstantInstruction;
import org.teavm.model.instructions.NegateInstruction;
import org.teavm.model.instructions.NumericOperandType;
import org.teavm.model.instructions.PutElementInstruction;
import org.teavm.model.instructions.PutFieldInstruction;
import org.teavm.model.instructions.StringConstantInstruction;
import org.teavm.model.instructions.UnwrapArrayInstruction;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Makes code fail as on the JVM: with the user's line, and with an exception for a division by zero
 * or a wrong element of an array.
 */
final class Instrumentation implements ClassHolderTransformer {
    private static final Pattern OF_RUNTIME = Pattern.compile("(org\\.teavm|millrace)\\..*");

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
            Set<Variable> safeDivisors = new HashSet<>();
            for (Instruction instruction : Bodies.instructions(method)) {
                if (instruction instanceof IntegerConstantInstruction number
                        && number.getConstant() > 0) {
                    safeDivisors.add(number.getReceiver());
                } else if (instruction instanceof LongConstantInstruction number
                        && number.getConstant() > 0) {
                    safeDivisors.add(number.getReceiver());
                } else if (instruction instanceof BinaryInstruction binary
                        && !safeDivisors.contains(binary.getSecondOperand())) {
                    checkDivision(binary);
                } else if (instruction instanceof NegateInstruction negation) {
                    keepSignOfZero(negation);
                }
            }
            if (project.has(type.getName())) {
                checkElements(method);
                noteLines(method);
            }
        }
    }

    private static void checkDivision(BinaryInstruction binary) {
        if ((binary.getOperation() == BinaryOperation.DIVIDE
                        || binary.getOperation() == BinaryOperation.MODULO)
                && (binary.getOperandType() == NumericOperandType.INT
                        || binary.getOperandType() == NumericOperandType.LONG)) {
            Class<?> type =
                    binary.getOperandType() == NumericOperandType.INT ? int.class : long.class;
            String name = binary.getOperation() == BinaryOperation.DIVIDE ? "divide" : "modulo";
            Bodies.replace(binary, new MethodReference(Arithmetic.class, name, type, type, type));
        }
    }

    /** TeaVM subtracts from zero, which never gives -0.0. */
    private static void keepSignOfZero(NegateInstruction negation) {
        Class<?> type =
                switch (negation.getOperandType()) {
                    case DOUBLE -> double.class;
                    case FLOAT -> float.class;
                    default -> null;
                };
        if (type != null) {
            InvokeInstruction call =
                    Bodies.call(
                            new MethodReference(Arithmetic.class, "negate", type, type),
                            negation.getReceiver(),
                            negation.getOperand());
            call.setLocation(negation.getLocation());
            negation.replace(call);
        }
    }

    /** TeaVM stores anything in an array of objects, and traps when it is read. */
    private static void checkElements(MethodHolder method) {
        MethodReference check =
                new MethodReference(
                        Internals.class, "checkElement", Object.class, Object.class, void.class);
        Map<Variable, Variable> arrays = new HashMap<>();
        for (Instruction instruction : Bodies.instructions(method)) {
            if (instruction instanceof UnwrapArrayInstruction unwrap) {
                arrays.put(unwrap.getReceiver(), unwrap.getArray());
            } else if (instruction instanceof PutElementInstruction put
                    && put.getType() == ArrayElementType.OBJECT
                    && arrays.containsKey(put.getArray())) {
                put.insertPrevious(
                        Bodies.call(check, null, arrays.get(put.getArray()), put.getValue()));
            } else if (instruction instanceof InvokeInstruction call
                    && call.getReceiver() != null
                    && call.getMethod()
                            .getDescriptor()
                            .toString()
                            .matches("toArray\\(.+\\)\\[Ljava/lang/Object;")) {
                MethodReference checkAll =
                        new MethodReference(
                                Internals.class, "checkElements", Object[].class, void.class);
                call.insertNext(Bodies.call(checkAll, null, call.getReceiver()));
            }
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
