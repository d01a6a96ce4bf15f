package millrace.wasm;

import org.slf4j.ILoggerFactory;
import org.slf4j.Logger;
import org.slf4j.helpers.FormattingTuple;
import org.slf4j.helpers.MessageFormatter;

/** SLF4J's logger, which writes to the task's log from INFO on. It suits versions 1.7 and 2. */
@SuppressWarnings("deprecation")
public final class Slf4jLogger extends org.slf4j.helpers.MarkerIgnoringBase {
    private static final long serialVersionUID = 1;
    private static final String FACTORY = "org.slf4j.LoggerFactory";

    private Slf4jLogger(String name) {
        this.name = name;
    }

    @Replaces(FACTORY)
    public static ILoggerFactory getILoggerFactory() {
        return Slf4jLogger::new;
    }

    @Replaces(FACTORY)
    public static Logger getLogger(Class<?> type) {
        return new Slf4jLogger(type.getName());
    }

    private void write(String level, String format, Object... arguments) {
        FormattingTuple line = MessageFormatter.arrayFormat(format, arguments);
        Logs.write(level, name, line.getMessage(), line.getThrowable());
    }

    @Override
    public boolean isTraceEnabled() {
        return false;
    }

    @Override
    public void trace(String message) {}

    @Override
    public void trace(String format, Object a) {}

    @Override
    public void trace(String format, Object a, Object b) {}

    @Override
    public void trace(String format, Object... arguments) {}

    @Override
    public void trace(String message, Throwable error) {}

    @Override
    public boolean isDebugEnabled() {
        return false;
    }

    @Override
    public void debug(String message) {}

    @Override
    public void debug(String format, Object a) {}

    @Override
    public void debug(String format, Object a, Object b) {}

    @Override
    public void debug(String format, Object... arguments) {}

    @Override
    public void debug(String message, Throwable error) {}

    @Override
    public boolean isInfoEnabled() {
        return true;
    }

    @Override
    public void info(String message) {
        Logs.write("INFO", name, message, null);
    }

    @Override
    public void info(String format, Object a) {
        write("INFO", format, new Object[] {a});
    }

    @Override
    public void info(String format, Object a, Object b) {
        write("INFO", format, a, b);
    }

    @Override
    public void info(String format, Object... arguments) {
        write("INFO", format, arguments);
    }

    @Override
    public void info(String message, Throwable error) {
        Logs.write("INFO", name, message, error);
    }

    @Override
    public boolean isWarnEnabled() {
        return true;
    }

    @Override
    public void warn(String message) {
        Logs.write("WARN", name, message, null);
    }

    @Override
    public void warn(String format, Object a) {
        write("WARN", format, new Object[] {a});
    }

    @Override
    public void warn(String format, Object a, Object b) {
        write("WARN", format, a, b);
    }

    @Override
    public void warn(String format, Object... arguments) {
        write("WARN", format, arguments);
    }

    @Override
    public void warn(String message, Throwable error) {
        Logs.write("WARN", name, message, error);
    }

    @Override
    public boolean isErrorEnabled() {
        return true;
    }

    @Override
    public void error(String message) {
        Logs.write("ERROR", name, message, null);
    }

    @Override
    public void error(String format, Object a) {
        write("ERROR", format, new Object[] {a});
    }

    @Override
    public void error(String format, Object a, Object b) {
        write("ERROR", format, a, b);
    }

    @Override
    public void error(String format, Object... arguments) {
        write("ERROR", format, arguments);
    }

    @Override
    public void error(String message, Throwable error) {
        Logs.write("ERROR", name, message, error);
    }
}
