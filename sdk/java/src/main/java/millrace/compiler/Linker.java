package millrace.compiler;

import org.teavm.backend.wasm.model.WasmFunction;
import org.teavm.backend.wasm.model.WasmGlobal;
import org.teavm.backend.wasm.model.WasmLocal;
import org.teavm.backend.wasm.model.WasmMemorySegment;
import org.teavm.backend.wasm.model.WasmModule;
import org.teavm.backend.wasm.model.WasmType;
import org.teavm.backend.wasm.model.instruction.WasmExternConversionType;
import org.teavm.backend.wasm.model.instruction.WasmFloatType;
import org.teavm.backend.wasm.model.instruction.WasmFloatUnaryOperation;
import org.teavm.backend.wasm.model.instruction.WasmInstructionBuilder;
import org.teavm.backend.wasm.render.WasmBinaryRenderer;
import org.teavm.backend.wasm.render.WasmBinaryStatsCollector;
import org.teavm.backend.wasm.render.WasmBinaryVersion;
import org.teavm.backend.wasm.render.WasmBinaryWriter;

import java.util.Map;

/**
 * Turns TeaVM's module, which expects a JavaScript host, into one with only the imports and exports
 * of the SDK.
 */
final class Linker {
    private static final int PAGE_BYTES = 1 << 16;

    /**
     * The size of TeaVM's heap for direct buffers, which it sets up although nothing can use it
     * here.
     */
    static final int BUFFER_HEAP_BYTES = PAGE_BYTES;

    private static final Map<String, WasmFloatUnaryOperation> INSTRUCTIONS =
            Map.of(
                    "teavmMath.sqrt", WasmFloatUnaryOperation.SQRT,
                    "teavmMath.ceil", WasmFloatUnaryOperation.CEIL,
                    "teavmMath.floor", WasmFloatUnaryOperation.FLOOR,
                    "instructions.f64.nearest", WasmFloatUnaryOperation.NEAREST);

    private Linker() {}

    static byte[] link(WasmModule module, byte[] resources) {
        ownMemory(module);
        int start = append(module, resources);
        for (WasmFunction function : module.functions) {
            String export = function.getExportName();
            if (export != null
                    && !export.startsWith("millrace:")
                    && !export.equals("cabi_realloc")) {
                function.setExportName(null);
            }
            String from = function.getImportModule();
            if (function.getImportName() != null
                    && !from.startsWith("millrace:")
                    && !from.startsWith("wasi_")) {
                define(function, from + "." + function.getImportName(), start);
            }
        }
        module.tags.forEach(tag -> tag.setExportName(null));
        Initialiser.split(module, module.getStartFunction());
        VirtualCalls.useTable(module);
        VirtualCalls.shareLayout(module);
        Casts.removeNeedless(module);
        Throws.outline(module);
        // A component's imports are not ready while its start function runs.
        module.getStartFunction().setExportName("_initialize");
        module.setStartFunction(null);
        // The indexes depend on what is imported, and sorting makes TeaVM assign them again.
        module.functions.sort((a, b) -> 0);
        module.globals.sort((a, b) -> 0);
        WasmBinaryWriter writer = new WasmBinaryWriter();
        new WasmBinaryRenderer(
                        writer,
                        WasmBinaryVersion.V_0x1,
                        false,
                        null,
                        null,
                        null,
                        null,
                        WasmBinaryStatsCollector.EMPTY)
                .render(module);
        byte[] bytes = writer.getData();
        Casts.markFinal(module, bytes);
        return bytes;
    }

    private static void ownMemory(WasmModule module) {
        module.memoryImportName = null;
        module.memoryExportName = "memory";
        int heap = module.getMinMemorySize() * PAGE_BYTES;
        module.setMinMemorySize(module.getMinMemorySize() + BUFFER_HEAP_BYTES / PAGE_BYTES);
        for (WasmGlobal global : module.globals) {
            // Wasmtime analyses each private global separately, in time that grows with the square
            // of their number.
            global.setExportName("global" + module.globals.indexInCollection(global));
            if (global.getImportName() != null) {
                int value =
                        switch (global.getImportName()) {
                            case "heapOffset" -> heap;
                            case "maxSize" -> heap + BUFFER_HEAP_BYTES;
                            default ->
                                    throw new IllegalStateException(
                                            "TeaVM imports the unknown global "
                                                    + global.getImportName());
                        };
                global.getInitialValue().builder().i32Const(value);
                global.setImportName(null);
                global.setImportModule(null);
            }
        }
    }

    /** Adds bytes to the memory, and returns their address. */
    private static int append(WasmModule module, byte[] bytes) {
        WasmMemorySegment segment = new WasmMemorySegment();
        segment.setOffset(module.getMinMemorySize() * PAGE_BYTES);
        segment.setData(bytes);
        module.getSegments().add(segment);
        module.setMinMemorySize(
                module.getMinMemorySize() + (bytes.length + PAGE_BYTES - 1) / PAGE_BYTES);
        return segment.getOffset();
    }

    private static void define(WasmFunction function, String name, int resources) {
        function.setImportName(null);
        function.setImportModule(null);
        if (function.getLocalVariables().isEmpty()) {
            function.getType()
                    .getParameterTypes()
                    .forEach(type -> function.add(new WasmLocal(type)));
        }
        WasmInstructionBuilder body = function.getBody().builder();
        if (INSTRUCTIONS.containsKey(name)) {
            body.getLocal(function.getLocalVariables().get(0))
                    .floatUnary(WasmFloatType.FLOAT64, INSTRUCTIONS.get(name));
        } else if (name.equals("instructions.resources")) {
            body.i32Const(resources);
        } else if (name.equals("instructions.memory.grow")) {
            body.getLocal(function.getLocalVariables().get(0)).memoryGrow();
        } else if (name.equals("teavm.createWeakRef") || name.equals("teavm.createStringWeakRef")) {
            // WebAssembly has no weak references, and Java allows one that is never cleared.
            body.getLocal(function.getLocalVariables().get(0))
                    .externConvert(WasmExternConversionType.ANY_TO_EXTERN);
        } else if (name.equals("teavm.deref") || name.equals("teavm.stringDeref")) {
            body.getLocal(function.getLocalVariables().get(0))
                    .externConvert(WasmExternConversionType.EXTERN_TO_ANY)
                    .cast((WasmType.Reference) function.getType().getReturnTypes().get(0));
        } else {
            // A trap's backtrace shows this name.
            function.setName(LibraryPatches.needsJavaScript(name));
            body.unreachable();
        }
    }
}
