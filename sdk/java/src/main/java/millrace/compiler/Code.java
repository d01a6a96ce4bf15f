package millrace.compiler;

import org.teavm.backend.wasm.model.WasmModule;
import org.teavm.backend.wasm.model.instruction.WasmDefaultInstructionVisitor;
import org.teavm.backend.wasm.model.instruction.WasmInstruction;

import java.util.ArrayList;
import java.util.List;

/** Lists and changes the instructions of a module. */
final class Code {
    private Code() {}

    /** Returns the instructions of all functions, also those within blocks. */
    static List<WasmInstruction> of(WasmModule module) {
        List<WasmInstruction> all = new ArrayList<>();
        WasmDefaultInstructionVisitor finder =
                new WasmDefaultInstructionVisitor() {
                    @Override
                    public void visitDefault(WasmInstruction instruction) {
                        all.add(instruction);
                        super.visitDefault(instruction);
                    }
                };
        module.functions.forEach(function -> finder.visitMany(function.getBody()));
        return all;
    }

    static void replace(WasmInstruction old, WasmInstruction... replacements) {
        for (WasmInstruction replacement : replacements) {
            old.insertPrevious(replacement);
        }
        old.delete();
    }
}
