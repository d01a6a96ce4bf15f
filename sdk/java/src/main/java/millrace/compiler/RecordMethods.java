package millrace.compiler;

import org.teavm.classlib.impl.record.ObjectMethodsSubstitutor;
import org.teavm.dependency.DynamicCallSite;
import org.teavm.model.Instruction;
import org.teavm.model.MethodReference;
import org.teavm.model.emit.ProgramEmitter;
import org.teavm.model.emit.ValueEmitter;
import org.teavm.model.instructions.BinaryInstruction;
import org.teavm.model.instructions.IntegerConstantInstruction;
import org.teavm.model.instructions.NumericOperandType;

import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.TypeDescriptor;
import java.lang.runtime.ObjectMethods;

/**
 * Corrects the methods that TeaVM generates for records: NaN equals itself, 0.0 is not -0.0, and a
 * hash code starts from zero.
 */
final class RecordMethods extends ObjectMethodsSubstitutor {
    static final MethodReference BOOTSTRAP =
            new MethodReference(
                    ObjectMethods.class,
                    "bootstrap",
                    MethodHandles.Lookup.class,
                    String.class,
                    TypeDescriptor.class,
                    Class.class,
                    String.class,
                    MethodHandle[].class,
                    Object.class);

    @Override
    public ValueEmitter substitute(DynamicCallSite site, ProgramEmitter code) {
        ValueEmitter result = super.substitute(site, code);
        String method = site.getCalledMethod().getName();
        for (Instruction instruction : Bodies.instructions(code.getProgram())) {
            if (method.equals("hashCode")
                    && instruction instanceof IntegerConstantInstruction start
                    && start.getConstant() == 1) {
                start.setConstant(0);
            } else if (method.equals("equals") && instruction instanceof BinaryInstruction binary) {
                if (binary.getOperandType() == NumericOperandType.DOUBLE) {
                    Bodies.replace(binary, compare(Double.class, double.class));
                } else if (binary.getOperandType() == NumericOperandType.FLOAT) {
                    Bodies.replace(binary, compare(Float.class, float.class));
                }
            }
        }
        return result;
    }

    private static MethodReference compare(Class<?> box, Class<?> type) {
        return new MethodReference(box, "compare", type, type, int.class);
    }
}
