package millrace.wasm;

import millrace.values.Shape;

/** A shape in WebAssembly. The compiler writes the native methods, with one case for each class. */
public final class CompiledShape extends Shape {
    private final int index;

    public CompiledShape(int index, Class<?> type, String[] fields) {
        super(type, fields);
        this.index = index;
    }

    @Replaces("millrace.values.ReflectedShape")
    public static Shape find(String name) {
        return lookUp(name);
    }

    private static native Shape lookUp(String name);

    private static native Object[] readFields(int index, Object value);

    private static native Object construct(int index, Object[] values);

    @Override
    protected Object[] read(Object value) {
        return readFields(index, value);
    }

    @Override
    protected Object create(Object[] values) {
        return construct(index, values);
    }
}
