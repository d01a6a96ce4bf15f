package millrace.api;

import millrace.values.ValueWriter;

import java.util.ArrayList;
import java.util.List;

/** Describes an exception for the application's author. */
final class Failures {
    /** Maximum number of characters that are shown of a record. */
    private static final int RECORD_CHARS_MAX = 500;

    private static final int FRAMES_MAX = 20;
    private static final int CAUSES_MAX = 5;

    private Failures() {}

    static String describe(Throwable error) {
        StringBuilder text = new StringBuilder();
        Throwable cause = error;
        for (int depth = 0; cause != null && depth < CAUSES_MAX; depth++) {
            text.append(depth == 0 ? "" : "\nCaused by: ").append(cause);
            userFrames(cause).forEach(frame -> text.append("\n    at ").append(frame));
            cause = cause.getCause();
        }
        return text.toString();
    }

    /** Returns the frames that are neither Java's, the SDK's nor those of a test. */
    static List<String> userFrames(Throwable error) {
        List<String> frames = new ArrayList<>();
        for (StackTraceElement frame : error.getStackTrace()) {
            String type = frame.getClassName();
            if (type.equals(Application.class.getName()) || frames.size() == FRAMES_MAX) {
                break;
            }
            if (!type.startsWith("millrace.")
                    && !type.startsWith("java.")
                    && !type.startsWith("jdk.")) {
                frames.add(
                        type
                                + "."
                                + frame.getMethodName()
                                + "("
                                + frame.getFileName()
                                + ":"
                                + frame.getLineNumber()
                                + ")");
            }
        }
        return frames;
    }

    static String shown(Object record) {
        String text;
        try {
            text = ValueWriter.text(record, ValueWriter.Mode.PLAIN);
        } catch (IllegalArgumentException changedByTheFunction) {
            text = "a " + record.getClass().getName();
        }
        return text.length() > RECORD_CHARS_MAX
                ? text.substring(0, RECORD_CHARS_MAX) + "\u2026"
                : text;
    }
}
