package millrace.wasm;

import java.net.MalformedURLException;
import java.net.URI;
import java.net.URL;

/** What the JDK's URI needs from outside itself. */
public final class Uris {
    private static final String MESSAGES = "jdk.internal.util.Exceptions";

    /** The text that the next message is about. */
    private static String subject;

    private Uris() {}

    @Replaces("java.net.URI")
    @SuppressWarnings("deprecation")
    public static URL toURL(URI uri) throws MalformedURLException {
        if (!uri.isAbsolute()) {
            throw new IllegalArgumentException("URI is not absolute");
        }
        return new URL(uri.toString());
    }

    @StandsIn("jdk.internal.access.SharedSecrets")
    public static void setJavaNetUriAccess(Object access) {}

    /** These three would hide the text of a bad URI if the JVM's security settings said so. */
    @StandsIn(MESSAGES)
    public static boolean enhancedNonSocketExceptions() {
        return true;
    }

    @StandsIn(MESSAGES)
    public static Object filterNonSocketInfo(String text) {
        subject = text;
        return null;
    }

    @StandsIn(MESSAGES)
    public static String formatMsg(String format, Object subjects) {
        return format.replace("%s", subject);
    }

    /** TeaVM's method takes HTTPS for HTTP. */
    @Replaces("java.net.URL")
    public static int getDefaultPort(URL url) {
        return switch (url.getProtocol()) {
            case "http" -> 80;
            case "https" -> 443;
            case "ftp" -> 21;
            default -> -1;
        };
    }
}
