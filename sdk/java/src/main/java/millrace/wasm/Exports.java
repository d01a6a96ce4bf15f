package millrace.wasm;

import millrace.api.Application;

import org.teavm.interop.Address;
import org.teavm.interop.Export;
import org.teavm.interop.Import;

/**
 * The world {@code language} of {@code sdk/core/wit}, in the canonical ABI of the component model.
 */
public final class Exports {
    private static final String FUNCTIONS = "millrace:functions/functions@0.1.0#";

    private static Application application;

    private Exports() {}

    /** TeaVM needs an entry point, but the core calls only the exports. */
    public static void main(String[] args) {}

    /** The compiler makes this call the application's main method. */
    private static native void runMain(String[] args) throws Exception;

    @Import(module = "millrace:functions/services@0.1.0", name = "request")
    private static native void request(int text, int bytes, Address result);

    /** Strings have an alignment of 1. Anything else is the WASI adapter's, which keeps it. */
    @Export(name = "cabi_realloc")
    public static int allocate(int old, int oldBytes, int alignment, int bytes) {
        return alignment == 1 ? Memory.buffer(bytes) : Memory.reserve(bytes);
    }

    @Export(name = FUNCTIONS + "build")
    public static int build(int text, int bytes) {
        String context = Memory.read(text, bytes);
        application = new Application(Exports::runMain, Exports::ask);
        try {
            return result(false, application.build(context));
        } catch (Application.Failure failure) {
            return result(true, failure.getMessage());
        }
    }

    @Export(name = FUNCTIONS + "call")
    public static int call(int function, int text, int bytes) {
        String input = Memory.read(text, bytes);
        Randomness.leaveBuilder();
        Memory.makeRoom();
        Lines.current = null;
        try {
            return result(false, application.call(function, input));
        } catch (Application.Failure failure) {
            return result(true, failure.getMessage());
        }
    }

    static String ask(String request) {
        int bytes = Memory.write(request);
        Address result = Memory.scratch();
        request(Memory.buffer(bytes), bytes, result);
        String answer = Memory.read(result.add(4).getInt(), result.add(8).getInt());
        if (result.getByte() != 0) {
            throw new IllegalStateException(answer);
        }
        return answer;
    }

    private static int result(boolean isError, String text) {
        Wasi.flush();
        int bytes = Memory.write(text);
        Address result = Memory.scratch();
        result.putInt(isError ? 1 : 0);
        result.add(4).putInt(Memory.buffer(bytes));
        result.add(8).putInt(bytes);
        return result.toInt();
    }
}
