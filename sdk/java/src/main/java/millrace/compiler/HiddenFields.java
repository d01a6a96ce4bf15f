package millrace.compiler;

import millrace.wasm.FieldOf;

import org.teavm.model.AnnotationReader;
import org.teavm.model.ClassHolder;
import org.teavm.model.ClassHolderTransformer;
import org.teavm.model.ClassHolderTransformerContext;
import org.teavm.model.FieldReference;
import org.teavm.model.Instruction;
import org.teavm.model.MethodHolder;
import org.teavm.model.instructions.GetFieldInstruction;
import org.teavm.model.instructions.InvokeInstruction;
import org.teavm.model.instructions.PutFieldInstruction;

/** Turns calls of the methods that have {@link FieldOf} into accesses to their fields. */
final class HiddenFields implements ClassHolderTransformer {
    @Override
    public void transformClass(ClassHolder type, ClassHolderTransformerContext context) {
        if (!type.getName().startsWith(FieldOf.class.getPackageName())) {
            return;
        }
        for (MethodHolder method : type.getMethods()) {
            for (Instruction instruction : Bodies.instructions(method)) {
                if (instruction instanceof InvokeInstruction call
                        && call.getMethod().getClassName().equals(type.getName())) {
                    MethodHolder called = type.getMethod(call.getMethod().getDescriptor());
                    AnnotationReader mark =
                            called == null
                                    ? null
                                    : called.getAnnotations().get(FieldOf.class.getName());
                    if (mark != null) {
                        String owner = mark.getValue("value").getString();
                        call.replace(access(call, new FieldReference(owner, called.getName())));
                    }
                }
            }
        }
    }

    private static Instruction access(InvokeInstruction call, FieldReference field) {
        if (call.getArguments().size() == 1) {
            GetFieldInstruction get = new GetFieldInstruction();
            get.setInstance(call.getArguments().get(0));
            get.setField(field);
            get.setFieldType(call.getMethod().getReturnType());
            get.setReceiver(call.getReceiver());
            return get;
        }
        PutFieldInstruction put = new PutFieldInstruction();
        put.setInstance(call.getArguments().get(0));
        put.setField(field);
        put.setFieldType(call.getMethod().parameterType(1));
        put.setValue(call.getArguments().get(1));
        return put;
    }
}
