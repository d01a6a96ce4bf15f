package millrace.compiler;

import org.teavm.backend.wasm.model.WasmFunction;
import org.teavm.backend.wasm.model.WasmLocal;
import org.teavm.backend.wasm.model.WasmModule;
import org.teavm.backend.wasm.model.WasmTag;
import org.teavm.backend.wasm.model.instruction.WasmCall;
import org.teavm.backend.wasm.model.instruction.WasmInstruction;
import org.teavm.backend.wasm.model.instruction.WasmThrow;
import org.teavm.backend.wasm.model.instruction.WasmUnreachable;

import java.util.HashMap;
import java.util.Map;

/**
 * Moves all {@code throw} instructions into one function. The engine expands each of them into an
 * allocation and several calls, and every null check and bounds check has one.
 */
final class Throws {
    private Throws() {}

    static void outline(WasmModule module) {
        Map<WasmTag, WasmFunction> throwers = new HashMap<>();
        for (WasmInstruction instruction : Code.of(module)) {
            // Without a tag, it throws a caught exception again.
            if (instruction instanceof WasmThrow raise && raise.getTag() != null) {
                WasmFunction thrower =
                        throwers.computeIfAbsent(raise.getTag(), tag -> addThrower(module, tag));
                Code.replace(raise, new WasmCall(thrower), new WasmUnreachable());
            }
        }
    }

    private static WasmFunction addThrower(WasmModule module, WasmTag tag) {
        WasmLocal exception = new WasmLocal(tag.getType().getParameterTypes().get(0));
        WasmFunction thrower = new WasmFunction(tag.getType());
        thrower.setName("throw");
        thrower.add(exception);
        thrower.getBody().builder().getLocal(exception).throw_(tag);
        module.functions.add(thrower);
        return thrower;
    }
}
