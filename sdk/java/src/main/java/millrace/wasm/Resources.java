package millrace.wasm;

import org.teavm.interop.Address;
import org.teavm.interop.Import;

import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.net.MalformedURLException;
import java.net.URL;
import java.net.URLConnection;
import java.net.URLStreamHandler;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Enumeration;
import java.util.List;

/** The files of the class path. The compiler puts them into the linear memory. */
public final class Resources {
    private static final String LOADER = "java.lang.ClassLoader";

    /** For each name, the offset and the length of each file; or why it cannot be read. */
    private static final Table FILES = new Table(table());

    private Resources() {}

    private static native String table();

    @Import(module = "instructions", name = "resources")
    private static native int start();

    private static String[] places(String name) {
        if (name.startsWith("/")) {
            return new String[0];
        }
        List<String> parts = new ArrayList<>();
        for (int at = 0, end; at < name.length(); at = end + 1) {
            end = (name + "/").indexOf('/', at);
            String part = name.substring(at, end);
            if (part.equals("..") && !parts.isEmpty()) {
                parts.remove(parts.size() - 1);
            } else if (!part.isEmpty() && !part.equals(".")) {
                parts.add(part);
            }
        }
        String[] row =
                name.endsWith(".class")
                        ? new String[] {"WebAssembly has no class files"}
                        : FILES.row(String.join("/", parts));
        if (row != null && row.length == 1) {
            throw new UnsupportedOperationException(
                    "cannot read the resource \"" + name + "\": " + row[0]);
        }
        return row == null ? new String[0] : row;
    }

    private static InputStream open(String[] places, int index) {
        Address from = Address.fromInt(start() + Integer.parseInt(places[index]));
        byte[] bytes = new byte[Integer.parseInt(places[index + 1])];
        for (int i = 0; i < bytes.length; i++) {
            bytes[i] = from.add(i).getByte();
        }
        return new ByteArrayInputStream(bytes);
    }

    @Replaces(LOADER)
    public static InputStream getResourceAsStream(ClassLoader loader, String name) {
        String[] places = places(name);
        return places.length == 0 ? null : open(places, 0);
    }

    @Replaces(value = LOADER, isMissing = true)
    public static Enumeration<URL> getResources(ClassLoader loader, String name)
            throws MalformedURLException {
        String[] places = places(name);
        List<URL> urls = new ArrayList<>();
        for (int i = 0; i < places.length; i += 2) {
            urls.add(new URL("resource", "", -1, "/" + name, new Handler(name, i)));
        }
        return Collections.enumeration(urls);
    }

    @Replaces(value = LOADER, isMissing = true)
    public static URL getResource(ClassLoader loader, String name) throws MalformedURLException {
        Enumeration<URL> urls = getResources(loader, name);
        return urls.hasMoreElements() ? urls.nextElement() : null;
    }

    @Replaces(value = LOADER, isMissing = true)
    public static URL getSystemResource(String name) throws MalformedURLException {
        return getResource(ClassLoader.getSystemClassLoader(), name);
    }

    @Replaces(value = "java.lang.Class", isMissing = true)
    public static URL getResource(Class<?> type, String name) throws MalformedURLException {
        String folder = Internals.getPackageName(type).replace('.', '/');
        return getSystemResource(
                name.startsWith("/")
                        ? name.substring(1)
                        : folder.isEmpty() ? name : folder + "/" + name);
    }

    private static final class Handler extends URLStreamHandler {
        private final String name;
        private final int index;

        Handler(String name, int index) {
            this.name = name;
            this.index = index;
        }

        @Override
        protected URLConnection openConnection(URL address) {
            // A URL that was made relative to this one has its handler too.
            String wanted = address.getPath().substring(1);
            int which = wanted.equals(name) ? index : 0;
            return new URLConnection(address) {
                @Override
                public void connect() {}

                @Override
                public InputStream getInputStream() throws java.io.FileNotFoundException {
                    String[] places = places(wanted);
                    if (places.length == 0) {
                        throw new java.io.FileNotFoundException(wanted);
                    }
                    return open(places, which);
                }
            };
        }
    }
}
