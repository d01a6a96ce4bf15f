package millrace.compiler;

import org.teavm.backend.wasm.model.WasmFunction;
import org.teavm.backend.wasm.model.WasmGlobal;
import org.teavm.backend.wasm.model.WasmModule;
import org.teavm.backend.wasm.model.WasmType;
import org.teavm.backend.wasm.model.instruction.WasmArrayNewFixed;
import org.teavm.backend.wasm.model.instruction.WasmArraySet;
import org.teavm.backend.wasm.model.instruction.WasmBlock;
import org.teavm.backend.wasm.model.instruction.WasmCall;
import org.teavm.backend.wasm.model.instruction.WasmFunctionReference;
import org.teavm.backend.wasm.model.instruction.WasmGetGlobal;
import org.teavm.backend.wasm.model.instruction.WasmInstruction;
import org.teavm.backend.wasm.model.instruction.WasmNullBranch;
import org.teavm.backend.wasm.model.instruction.WasmNullCondition;
import org.teavm.backend.wasm.model.instruction.WasmNullConstant;
import org.teavm.backend.wasm.model.instruction.WasmSetGlobal;
import org.teavm.backend.wasm.model.instruction.WasmStructSet;
import org.teavm.backend.wasm.model.instruction.WasmUnreachable;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Cuts the module's initialiser into small functions. The engine's time to compile one grows faster
 * than its length.
 */
final class Initialiser {
    /**
     * The number of instructions after which a function ends, and of strings that one array holds.
     */
    private static final int PART_LENGTH = 100;

    private Initialiser() {}

    static void split(WasmModule module, WasmFunction initialiser) {
        List<WasmInstruction> code = new ArrayList<>();
        initialiser.getBody().forEach(code::add);
        code.forEach(WasmInstruction::delete);
        Set<WasmGlobal> nonNull = new HashSet<>();
        List<WasmInstruction> all = deferGlobals(module, nonNull);
        all.addAll(withShortArrays(code));
        List<WasmInstruction> part = new ArrayList<>();
        for (WasmInstruction instruction : all) {
            part.add(instruction);
            if (part.size() >= PART_LENGTH && endsStatement(instruction)) {
                WasmFunction function = new WasmFunction(initialiser.getType());
                function.setName(initialiser.getName() + module.functions.size());
                part.forEach(function.getBody()::add);
                part.clear();
                module.functions.add(function);
                initialiser.getBody().builder().call(function);
            }
        }
        part.forEach(initialiser.getBody()::add);
        checkAfterReading(module, nonNull);
    }

    /**
     * The engine evaluates all globals in one function. This makes those that allocate begin as
     * null, and returns the code that sets them. TeaVM has sorted them, so that each follows those
     * that it reads.
     */
    private static List<WasmInstruction> deferGlobals(WasmModule module, Set<WasmGlobal> nonNull) {
        List<WasmInstruction> code = new ArrayList<>();
        for (WasmGlobal global : module.globals.stream().toList()) {
            WasmInstruction last = global.getInitialValue().getLast();
            if (!(global.getType() instanceof WasmType.Reference type)
                    || last instanceof WasmNullConstant
                    || last instanceof WasmFunctionReference) {
                continue;
            }
            Flattening.move(module, global, code, nonNull);
            if (!type.isNullable()) {
                nonNull.add(global);
            }
            global.setType(type.asNullable());
            global.setImmutable(false);
            global.getInitialValue().add(new WasmNullConstant(type.asNullable()));
        }
        return code;
    }

    /**
     * The code that reads these globals may still expect a type without null. A cast would also
     * check the object's class, in every allocation and each use of a string constant.
     */
    private static void checkAfterReading(WasmModule module, Set<WasmGlobal> globals) {
        for (WasmInstruction instruction : Code.of(module)) {
            if (instruction instanceof WasmGetGlobal read
                    && globals.contains(read.getGlobal())
                    && !acceptsNull(read.getNext())) {
                WasmType.Reference type = (WasmType.Reference) read.getGlobal().getType();
                WasmBlock block = new WasmBlock(false);
                block.setType(type.asNonNull().asBlock());
                Code.replace(read, block);

                block.getBody().add(read);
                block.getBody()
                        .add(new WasmNullBranch(WasmNullCondition.NOT_NULL, block.getBody()));
                block.getBody().add(new WasmUnreachable());
            }
        }
    }

    private static boolean acceptsNull(WasmInstruction user) {
        WasmType expected = null;
        if (user instanceof WasmStructSet set) {
            expected = set.getType().getFields().get(set.getFieldIndex()).getUnpackedType();
        } else if (user instanceof WasmSetGlobal set) {
            expected = set.getGlobal().getType();
        }
        return expected instanceof WasmType.Reference type && type.isNullable();
    }

    private static boolean endsStatement(WasmInstruction instruction) {
        return instruction instanceof WasmStructSet
                || instruction instanceof WasmArraySet
                || instruction instanceof WasmSetGlobal
                || (instruction instanceof WasmCall call
                        && call.getFunction().getType().getReturnTypes().isEmpty());
    }

    /**
     * TeaVM passes the globals of all string constants to a function, in one array. This calls it
     * for a few at a time.
     */
    private static List<WasmInstruction> withShortArrays(List<WasmInstruction> code) {
        List<WasmInstruction> result = new ArrayList<>();
        for (int at = 0; at < code.size(); at++) {
            if (code.get(at) instanceof WasmArrayNewFixed array
                    && array.getSize() > PART_LENGTH
                    && code.get(at + 1) instanceof WasmCall call
                    && endsStatement(call)) {
                result.subList(result.size() - array.getSize(), result.size()).clear();
                for (int from = at - array.getSize(); from < at; from += PART_LENGTH) {
                    List<WasmInstruction> strings =
                            code.subList(from, Math.min(from + PART_LENGTH, at));
                    result.addAll(strings);
                    result.add(new WasmArrayNewFixed(array.getType(), strings.size()));
                    result.add(new WasmCall(call.getFunction()));
                }
                at++;
            } else {
                result.add(code.get(at));
            }
        }
        return result;
    }
}
