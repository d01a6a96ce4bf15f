package millrace.compiler;

import org.teavm.backend.wasm.model.WasmArray;
import org.teavm.backend.wasm.model.WasmGlobal;
import org.teavm.backend.wasm.model.WasmModule;
import org.teavm.backend.wasm.model.WasmType;
import org.teavm.backend.wasm.model.instruction.WasmArrayNewDefault;
import org.teavm.backend.wasm.model.instruction.WasmArrayNewFixed;
import org.teavm.backend.wasm.model.instruction.WasmArraySet;
import org.teavm.backend.wasm.model.instruction.WasmFunctionReference;
import org.teavm.backend.wasm.model.instruction.WasmGetGlobal;
import org.teavm.backend.wasm.model.instruction.WasmInstruction;
import org.teavm.backend.wasm.model.instruction.WasmInt32Constant;
import org.teavm.backend.wasm.model.instruction.WasmNullConstant;
import org.teavm.backend.wasm.model.instruction.WasmSetGlobal;
import org.teavm.backend.wasm.model.instruction.WasmStructNew;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/**
 * Turns a global's constant expression into short statements. Tables such as that of time zones
 * have thousands of items.
 */
final class Flattening {
    /** The number of instructions above which an array of references is filled item by item. */
    private static final int EXPRESSION_LENGTH_MAX = 50;

    private Flattening() {}

    /**
     * Appends code that sets the global, and takes its expression away. Adds the globals that it
     * creates to nonNull.
     */
    static void move(
            WasmModule module,
            WasmGlobal global,
            List<WasmInstruction> code,
            Set<WasmGlobal> nonNull) {
        List<List<WasmInstruction>> stack = new ArrayList<>();
        while (!global.getInitialValue().isEmpty()) {
            WasmInstruction instruction = global.getInitialValue().getFirst();
            instruction.delete();
            if (instruction instanceof WasmFunctionReference reference) {
                reference.getFunction().setReferenced(true);
            }
            List<List<WasmInstruction>> operands =
                    stack.subList(stack.size() - operandsOf(instruction), stack.size());
            List<WasmInstruction> expression = new ArrayList<>();
            operands.forEach(expression::addAll);
            expression.add(instruction);
            if (instruction instanceof WasmArrayNewFixed array
                    && expression.size() > EXPRESSION_LENGTH_MAX
                    && array.getType().getElementType().asUnpackedType()
                            instanceof WasmType.Reference item
                    && item.isNullable()) {
                WasmGlobal filled = fill(module, array.getType(), operands, code);
                nonNull.add(filled);
                expression = List.of(new WasmGetGlobal(filled));
            }
            operands.clear();
            stack.add(expression);
        }
        stack.forEach(code::addAll);
        code.add(new WasmSetGlobal(global));
    }

    private static int operandsOf(WasmInstruction instruction) {
        return instruction instanceof WasmStructNew struct
                ? struct.getType().getFields().size()
                : instruction instanceof WasmArrayNewFixed array
                        ? array.getSize()
                        : instruction instanceof WasmArrayNewDefault ? 1 : 0;
    }

    private static WasmGlobal fill(
            WasmModule module,
            WasmArray type,
            List<List<WasmInstruction>> items,
            List<WasmInstruction> code) {
        type.setImmutable(false);
        WasmGlobal array = new WasmGlobal("table" + module.globals.size(), type.getReference());
        array.getInitialValue().add(new WasmNullConstant(type.getReference()));
        module.globals.add(array);
        code.addAll(
                List.of(
                        new WasmInt32Constant(items.size()),
                        new WasmArrayNewDefault(type),
                        new WasmSetGlobal(array)));
        for (int i = 0; i < items.size(); i++) {
            if (items.get(i).size() > 1 || !(items.get(i).get(0) instanceof WasmNullConstant)) {
                code.addAll(List.of(new WasmGetGlobal(array), new WasmInt32Constant(i)));
                code.addAll(items.get(i));
                code.add(new WasmArraySet(type));
            }
        }
        return array;
    }
}
