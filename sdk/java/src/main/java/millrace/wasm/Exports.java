package millrace.wasm;

import millrace.api.Application;
import millrace.api.Services;
import millrace.values.Text;

import org.teavm.interop.Address;
import org.teavm.interop.Export;
import org.teavm.interop.Import;

/**
 * The world {@code language} of {@code sdk/core/wit}, in the canonical ABI of the component model.
 */
public final class Exports {
    private static final String FUNCTIONS = "millrace:functions/functions@0.1.0#";

    private static Application application;
    private static Text input;
    private static Text reply;
    private static long cachedBytes;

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
        return alignment == 1 ? Memory.buffer(bytes + Text.PADDING_BYTES) : Memory.reserve(bytes);
    }

    @Export(name = FUNCTIONS + "build")
    public static int build(int text, int bytes) {
        if (input == null) {
            input = new Text();
            reply = new Text();
        }
        application = new Application(Exports::runMain, new Imported());
        try {
            return result(false, application.build(Text.decode(null, text, bytes)));
        } catch (Application.Failure failure) {
            return result(true, failure.getMessage());
        }
    }

    @Export(name = FUNCTIONS + "call")
    public static int call(int function, int text, int bytes) {
        input.truncate(0);
        input.append(null, text, bytes);
        reply.truncate(0);

        try {
            Variables.load();
        } catch (IllegalStateException refusal) {
            return result(true, refusal.getMessage());
        }

        Randomness.leaveBuilder();
        Memory.makeRoom(cachedBytes);
        Lines.current = null;
        try {
            cachedBytes = application.call(function, input, reply);
            return result(false);
        } catch (Application.Failure failure) {
            return result(true, failure.getMessage());
        }
    }

    static String ask(String request) {
        try (Text text = Text.borrow()) {
            exchange(text.append(request));
            return text.toString();
        }
    }

    private static void exchange(Text text) {
        Address result = Memory.scratch();
        request(text.address(), text.length(), result);

        text.truncate(0);
        text.append(null, result.add(4).getInt(), result.add(8).getInt());
        if (result.getByte() != 0) {
            throw new IllegalStateException(text.toString());
        }
    }

    private static int result(boolean isError, String text) {
        reply.truncate(0);
        reply.append(text);
        return result(isError);
    }

    private static int result(boolean isError) {
        Wasi.flush();
        Address result = Memory.scratch();
        result.putInt(isError ? 1 : 0);
        result.add(4).putInt(reply.address());
        result.add(8).putInt(reply.length());
        return result.toInt();
    }

    private static final class Imported implements Services {
        @Override
        public String apply(String request) {
            return ask(request);
        }

        @Override
        public void exchange(Text text) {
            Exports.exchange(text);
        }
    }
}
