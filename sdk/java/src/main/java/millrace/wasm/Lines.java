package millrace.wasm;

/**
 * Stack traces. WebAssembly cannot read its stack, so the project's classes note each line that
 * they reach.
 */
public final class Lines {
    /** The class, method, file and line, separated by semicolons. */
    public static String current;

    private Lines() {}

    @Replaces("java.lang.Throwable")
    public static Throwable fillInStackTrace(Throwable error) {
        // TeaVM keeps a class's name only if it sees the class come here.
        error.getClass().getName();
        String line = current;
        if (line != null) {
            int method = line.indexOf(';') + 1;
            int file = line.indexOf(';', method) + 1;
            int number = line.lastIndexOf(';') + 1;
            error.setStackTrace(
                    new StackTraceElement[] {
                        new StackTraceElement(
                                line.substring(0, method - 1),
                                line.substring(method, file - 1),
                                line.substring(file, number - 1),
                                Integer.parseInt(line.substring(number)))
                    });
        }
        return error;
    }

    /** The trace is complete already. */
    @Replaces("java.lang.Throwable")
    public static void ensureStackTrace(Throwable error) {}
}
