package millrace.wasm;

import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/** Writes the lines of loggers to the task's log. */
public final class Logs {
    private Logs() {}

    static void write(String level, String logger, String message, Throwable error) {
        System.err.println(level + " " + logger + " - " + message);
        if (error != null) {
            error.printStackTrace(System.err);
        }
    }

    @Replaces("java.util.logging.Logger")
    public static void log(Logger logger, LogRecord record) {
        if (record.getLevel().intValue() < Level.INFO.intValue()) {
            return;
        }
        String message = String.valueOf(record.getMessage());
        Object[] arguments = record.getParameters();
        for (int i = 0; arguments != null && i < arguments.length; i++) {
            message = message.replace("{" + i + "}", String.valueOf(arguments[i]));
        }
        write(record.getLevel().getName(), logger.getName(), message, record.getThrown());
    }
}
