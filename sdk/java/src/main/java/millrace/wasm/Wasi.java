package millrace.wasm;

import org.teavm.interop.Address;
import org.teavm.interop.Import;

import java.io.OutputStream;
import java.io.PrintStream;

/** Clocks, random bytes and the standard streams, for which TeaVM would ask JavaScript. */
public final class Wasi {
    private static final String MODULE = "wasi_snapshot_preview1";
    private static final int WALL_CLOCK = 0;
    private static final int MONOTONIC_CLOCK = 1;

    /** Maximum number of bytes that a stream holds back. */
    private static final int LINE_BYTES_MAX = 4096;

    private static final Log OUT = new Log(1);
    private static final Log ERR = new Log(2);

    private static PrintStream out = new PrintStream(OUT);
    private static PrintStream err = new PrintStream(ERR);

    private Wasi() {}

    @Import(module = MODULE, name = "clock_time_get")
    private static native int clockTimeGet(int clock, long precision, Address result);

    @Import(module = MODULE, name = "random_get")
    private static native int randomGet(Address buffer, int bytes);

    @Import(module = MODULE, name = "fd_write")
    private static native int fdWrite(int file, Address parts, int count, Address written);

    private static long resultOf(int error) {
        if (error != 0) {
            throw new IllegalStateException("WASI error " + error);
        }
        return Memory.scratch().getLong();
    }

    @Replaces("java.lang.System")
    public static long currentTimeMillis() {
        return resultOf(clockTimeGet(WALL_CLOCK, 1, Memory.scratch())) / 1_000_000;
    }

    @Replaces("java.lang.System")
    public static long nanoTime() {
        return resultOf(clockTimeGet(MONOTONIC_CLOCK, 1, Memory.scratch()));
    }

    static long randomLong() {
        return resultOf(randomGet(Memory.scratch(), Long.BYTES));
    }

    @Replaces("java.lang.System")
    public static PrintStream out() {
        return out;
    }

    @Replaces("java.lang.System")
    public static PrintStream err() {
        return err;
    }

    @Replaces("java.lang.System")
    public static void setOut(PrintStream stream) {
        out = stream;
    }

    @Replaces("java.lang.System")
    public static void setErr(PrintStream stream) {
        err = stream;
    }

    static void flush() {
        OUT.flush();
        ERR.flush();
    }

    /** A stream to the task's log, which is written line by line. */
    private static final class Log extends OutputStream {
        private final int file;
        private final byte[] line = new byte[LINE_BYTES_MAX];
        private int length;

        Log(int file) {
            this.file = file;
        }

        @Override
        public void write(int b) {
            line[length++] = (byte) b;
            if (b == '\n' || length == line.length) {
                flush();
            }
        }

        @Override
        public void flush() {
            Address written = Memory.scratch();
            Address part = written.add(8);
            Address bytes = written.add(16);
            for (int i = 0; i < length; i++) {
                bytes.add(i).putByte(line[i]);
            }
            for (int done = 0; done < length; done += written.getInt()) {
                part.putInt(bytes.toInt() + done);
                part.add(4).putInt(length - done);
                if (fdWrite(file, part, 1, written) != 0) {
                    break;
                }
            }
            length = 0;
        }
    }
}
