package millrace.compiler;

import millrace.values.ReflectedShape;
import millrace.values.Shape;
import millrace.wasm.CompiledShape;

import org.teavm.model.ClassHolder;
import org.teavm.model.ClassHolderTransformer;
import org.teavm.model.ClassHolderTransformerContext;
import org.teavm.model.emit.ChooseEmitter;
import org.teavm.model.emit.ProgramEmitter;
import org.teavm.model.emit.ValueEmitter;

import java.lang.reflect.Field;
import java.util.List;
import java.util.Map;
import java.util.function.BiFunction;

/**
 * Writes the methods of {@link CompiledShape}, so that values need no reflection in WebAssembly.
 */
final class ShapeGenerator implements ClassHolderTransformer {
    private static final Map<Class<?>, Class<?>> BOXES =
            Map.of(
                    boolean.class,
                    Boolean.class,
                    char.class,
                    Character.class,
                    byte.class,
                    Byte.class,
                    short.class,
                    Short.class,
                    int.class,
                    Integer.class,
                    long.class,
                    Long.class,
                    float.class,
                    Float.class,
                    double.class,
                    Double.class);

    private final List<ReflectedShape> shapes;

    ShapeGenerator(List<ReflectedShape> shapes) {
        this.shapes = shapes;
    }

    @Override
    public void transformClass(ClassHolder type, ClassHolderTransformerContext context) {
        if (type.getName().equals(CompiledShape.class.getName())) {
            lookUp(Bodies.rewrite(type, "lookUp", context.getHierarchy()));
            eachClass(
                    Bodies.rewrite(type, "readFields", context.getHierarchy()),
                    ShapeGenerator::read);
            eachClass(
                    Bodies.rewrite(type, "construct", context.getHierarchy()),
                    ShapeGenerator::construct);
        }
    }

    private void lookUp(ProgramEmitter code) {
        for (ReflectedShape shape : shapes) {
            ValueEmitter name = code.var(1, String.class).cast(Object.class);
            code.when(
                            code.constant(shape.type().getName())
                                    .invokeVirtual("equals", boolean.class, name)
                                    .isTrue())
                    .thenDo(
                            () -> {
                                String[] fields = ReflectedShape.describe(shape.fields());
                                ValueEmitter array =
                                        code.constructArray(String.class, fields.length);
                                for (int i = 0; i < fields.length; i++) {
                                    array.setElement(i, code.constant(fields[i]));
                                }
                                code.construct(
                                                CompiledShape.class,
                                                code.constant(shapes.indexOf(shape)),
                                                code.constant(shape.type()),
                                                array)
                                        .returnValue();
                            });
        }
        code.constantNull(Shape.class).returnValue();
    }

    private void eachClass(
            ProgramEmitter code, BiFunction<ProgramEmitter, ReflectedShape, ValueEmitter> body) {
        ChooseEmitter choice = code.choice(code.var(1, int.class));
        for (ReflectedShape shape : shapes) {
            if (!shape.type().isEnum()) {
                choice.option(shapes.indexOf(shape), () -> body.apply(code, shape).returnValue());
            }
        }
        choice.otherwise(() -> {});
        code.construct(IllegalStateException.class).raise();
    }

    private static ValueEmitter read(ProgramEmitter code, ReflectedShape shape) {
        ValueEmitter object = code.var(2, Object.class).cast(shape.type());
        ValueEmitter values = code.constructArray(Object.class, shape.fields().size());
        int index = 0;
        for (Field field : shape.fields()) {
            ValueEmitter value =
                    owner(code, object, field).getField(field.getName(), field.getType());
            Class<?> box = BOXES.get(field.getType());
            values.setElement(
                    index++, box == null ? value : code.invoke(box, "valueOf", box, value));
        }
        return values;
    }

    private static ValueEmitter construct(ProgramEmitter code, ReflectedShape shape) {
        List<Field> fields = shape.fields();
        ValueEmitter[] values = new ValueEmitter[fields.size()];
        for (int i = 0; i < values.length; i++) {
            Class<?> type = fields.get(i).getType();
            ValueEmitter value =
                    code.var(2, Object[].class).getElement(i).cast(BOXES.getOrDefault(type, type));
            values[i] =
                    type.isPrimitive()
                            ? value.invokeVirtual(type + "Value", type)
                            : code.var(value.getVariable(), type);
        }
        if (shape.type().isRecord()) {
            return code.construct(shape.type(), values);
        }
        ValueEmitter object = code.construct(shape.type());
        for (int i = 0; i < values.length; i++) {
            owner(code, object, fields.get(i)).setField(fields.get(i).getName(), values[i]);
        }
        return object;
    }

    private static ValueEmitter owner(ProgramEmitter code, ValueEmitter object, Field field) {
        return code.var(object.getVariable(), field.getDeclaringClass());
    }
}
