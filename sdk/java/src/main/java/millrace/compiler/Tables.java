package millrace.compiler;

import millrace.wasm.Arithmetic;

import org.teavm.model.ClassHolder;
import org.teavm.model.ClassHolderTransformer;
import org.teavm.model.ClassHolderTransformerContext;
import org.teavm.model.emit.ProgramEmitter;
import org.teavm.model.emit.ValueEmitter;

import java.lang.reflect.Method;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/**
 * Turns the long tables of Commons Math from code, which the engine would take minutes to compile,
 * into strings.
 */
final class Tables implements ClassHolderTransformer {
    private static final String TABLES = "org.apache.commons.math3.util.FastMathLiteralArrays";

    @Override
    public void transformClass(ClassHolder type, ClassHolderTransformerContext context) {
        if (!type.getName().equals(TABLES)) {
            return;
        }
        Bodies.rewrite(type, "<clinit>", context.getHierarchy()).exit();
        try {
            for (Method load : Class.forName(TABLES).getDeclaredMethods()) {
                load.setAccessible(true);
                Object table = load.invoke(null);
                double[] numbers =
                        table instanceof double[][] rows
                                ? Arrays.stream(rows).flatMapToDouble(Arrays::stream).toArray()
                                : (double[]) table;
                ByteBuffer bytes = ByteBuffer.allocate(numbers.length * Double.BYTES);
                bytes.asDoubleBuffer().put(numbers);
                ProgramEmitter code = Bodies.rewrite(type, load.getName(), context.getHierarchy());
                ValueEmitter text =
                        code.constant(new String(bytes.array(), StandardCharsets.ISO_8859_1));
                code.invoke(
                                Arithmetic.class,
                                table instanceof double[][] ? "pairs" : "table",
                                load.getReturnType(),
                                text)
                        .returnValue();
            }
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException("the SDK needs version 3.6.1 of Commons Math", error);
        }
    }
}
