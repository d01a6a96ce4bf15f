package millrace.compiler;

import org.teavm.backend.wasm.model.WasmCompositeType;
import org.teavm.backend.wasm.model.WasmModule;
import org.teavm.backend.wasm.model.WasmStructure;
import org.teavm.backend.wasm.model.instruction.WasmArrayGet;
import org.teavm.backend.wasm.model.instruction.WasmCast;
import org.teavm.backend.wasm.model.instruction.WasmInstruction;
import org.teavm.backend.wasm.render.WasmBinaryWriter;
import org.teavm.backend.wasm.render.WasmCompositeTypeBinaryRenderer;

import java.util.HashSet;
import java.util.Set;

/**
 * Makes casts cheap. The engine leaves the compiled code for one, unless the object has exactly the
 * type, or the type is final.
 */
final class Casts {
    /** The length of a module's magic number and version, and of the first section's id. */
    private static final int HEADER_BYTES = 9;

    private static final byte OPEN = 0x50;
    private static final byte FINAL = 0x4f;

    private Casts() {}

    /** TeaVM casts each element that it reads from an array, even to the type that it has. */
    static void removeNeedless(WasmModule module) {
        for (WasmInstruction instruction : Code.of(module)) {
            if (instruction instanceof WasmArrayGet get
                    && get.getNext() instanceof WasmCast cast
                    && cast.getTargetType() == get.getType().getElementType().asUnpackedType()) {
                cast.delete();
            }
        }
    }

    /** Marks the structures without subtypes in the module's bytes, as TeaVM's model cannot. */
    static void markFinal(WasmModule module, byte[] bytes) {
        Set<WasmStructure> parents = new HashSet<>();
        for (WasmCompositeType type : module.types) {
            if (type instanceof WasmStructure structure) {
                parents.add(structure.getSupertype());
            }
        }
        // The section begins with its length and the number of its groups.
        int at = afterNumber(bytes, afterNumber(bytes, HEADER_BYTES));
        for (WasmCompositeType type : module.types) {
            if (type.getRecursiveTypeCount() > 0) {
                at = afterNumber(bytes, at + 1);
            }
            if (type instanceof WasmStructure structure && !parents.contains(structure)) {
                if (bytes[at] != OPEN) {
                    throw new IllegalStateException("TeaVM has written types in an unknown way");
                }
                bytes[at] = FINAL;
            }
            WasmBinaryWriter written = new WasmBinaryWriter();
            type.acceptVisitor(new WasmCompositeTypeBinaryRenderer(module, written));
            at += written.getPosition();
        }
    }

    private static int afterNumber(byte[] bytes, int at) {
        return bytes[at] < 0 ? afterNumber(bytes, at + 1) : at + 1;
    }
}
