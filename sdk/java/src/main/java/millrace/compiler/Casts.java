package millrace.compiler;

import org.teavm.backend.wasm.model.WasmCompositeType;
import org.teavm.backend.wasm.model.WasmLocal;
import org.teavm.backend.wasm.model.WasmModule;
import org.teavm.backend.wasm.model.WasmStructure;
import org.teavm.backend.wasm.model.WasmType;
import org.teavm.backend.wasm.model.instruction.WasmArrayGet;
import org.teavm.backend.wasm.model.instruction.WasmCast;
import org.teavm.backend.wasm.model.instruction.WasmGetLocal;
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

    /**
     * TeaVM casts values to types that they already have: each element that it reads from an array,
     * and each object that has passed the check for an interface.
     */
    static void removeNeedless(WasmModule module) {
        for (WasmInstruction instruction : Code.of(module)) {
            if (instruction instanceof WasmCast cast
                    && isSubtype(resultOf(cast.getPrevious()), cast.getTargetType())) {
                cast.delete();
            }
        }
    }

    /** Returns the type of an instruction's result, or null if it is unknown. */
    private static WasmType resultOf(WasmInstruction instruction) {
        if (instruction instanceof WasmArrayGet get) {
            return get.getType().getElementType().asUnpackedType();
        } else if (instruction instanceof WasmCast cast) {
            return cast.getTargetType();
        } else if (instruction instanceof WasmGetLocal get) {
            // A parameter's local may claim a narrower type than the function's signature has.
            WasmLocal local = get.getLocal();
            var parameters = local.getFunction().getType().getParameterTypes();
            boolean isParameter = local.getIndex() < parameters.size();
            return isParameter ? parameters.get(local.getIndex()) : local.getType();
        }
        return null;
    }

    private static boolean isSubtype(WasmType type, WasmType.Reference target) {
        if (type instanceof WasmType.CompositeReference from
                && target instanceof WasmType.CompositeReference to
                && from.composite instanceof WasmStructure child
                && to.composite instanceof WasmStructure parent) {
            return parent.isSupertypeOf(child) && (to.isNullable() || !from.isNullable());
        }
        return type == target;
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
