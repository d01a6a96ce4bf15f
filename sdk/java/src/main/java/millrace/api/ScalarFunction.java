package millrace.api;

/** A function for SQL whose method {@code eval} returns one value. */
public abstract class ScalarFunction extends UserDefinedFunction {
    /** Calls {@code eval}, which WebAssembly cannot find by reflection. */
    @FunctionalInterface
    public interface Eval<F> {
        Object call(F function, Row arguments) throws Exception;
    }
}
