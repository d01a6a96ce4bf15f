package millrace.wasm;

import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.HttpURLConnection;
import java.net.ProtocolException;
import java.net.URL;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;

/** What {@code URL.openConnection()} returns. It sends its request by {@code wasi:http}. */
public final class HttpConnection extends HttpURLConnection {
    private static final int REQUESTS_MAX = 20;
    private static final List<Integer> REDIRECTS = List.of(300, 301, 302, 303, 307);
    private static final List<String> PRIVATE = List.of("authorization", "cookie", "cookie2");

    private final ByteArrayOutputStream sent = new ByteArrayOutputStream();
    private final Map<String, List<String>> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
    private byte[] received;

    public HttpConnection(URL url) {
        super(url);
    }

    /**
     * The request is sent when its response is first needed, so that the body can still be written.
     */
    @Override
    public void connect() {}

    @Override
    public void disconnect() {}

    @Override
    public boolean usingProxy() {
        return false;
    }

    @Override
    public OutputStream getOutputStream() throws IOException {
        if (!doOutput || received != null) {
            throw new IOException(
                    "call setDoOutput(true), and write the body before reading the response");
        }
        method = method.equals("GET") ? "POST" : method;
        return sent;
    }

    private void exchange() throws IOException {
        if (received != null) {
            return;
        }
        List<List<String>> fields = new ArrayList<>();
        getRequestProperties()
                .forEach(
                        (name, values) ->
                                values.forEach(value -> fields.add(List.of(name, value))));
        for (int requests = 1; ; requests++) {
            byte[] body = send(fields);
            URL next = redirection();
            if (next == null) {
                received = body;
                return;
            }
            if (requests == REQUESTS_MAX) {
                throw new ProtocolException(
                        "more than " + REQUESTS_MAX + " redirects from " + url.getHost());
            }
            if (method.equals("POST") && responseCode != 307) {
                method = "GET";
                sent.reset();
                fields.clear();
            } else if (!next.getAuthority().equalsIgnoreCase(url.getAuthority())) {
                fields.removeIf(field -> PRIVATE.contains(field.get(0).toLowerCase(Locale.ROOT)));
            }
            url = next;
        }
    }

    /** Returns where the JVM would go on, or null. It never changes the protocol. */
    private URL redirection() throws IOException {
        List<String> location = headers.get("location");
        if (!instanceFollowRedirects || location == null || !REDIRECTS.contains(responseCode)) {
            return null;
        }
        URL next = new URL(url, location.get(location.size() - 1));
        return next.getProtocol().equalsIgnoreCase(url.getProtocol()) ? next : null;
    }

    /** Sends one request, notes the status and the headers, and returns the body. */
    private byte[] send(List<List<String>> fields) throws IOException {
        Map<String, Object> request =
                new HashMap<>(
                        Map.of(
                                "method",
                                method,
                                "url",
                                url.toString(),
                                "headers",
                                fields,
                                "body",
                                sent.toByteArray()));
        request.put("timeoutMs", getReadTimeout() == 0 ? null : getReadTimeout());
        Map<?, ?> response;
        try {
            response =
                    (Map<?, ?>)
                            ValueReader.read(
                                    Exports.ask(
                                            ValueWriter.text(
                                                    Map.of("http", request),
                                                    ValueWriter.Mode.PLAIN)));
        } catch (IllegalStateException error) {
            throw new IOException(error.getMessage());
        }
        responseCode = ((Long) response.get("status")).intValue();
        headers.clear();
        for (Object header : (List<?>) response.get("headers")) {
            List<?> pair = (List<?>) header;
            headers.computeIfAbsent((String) pair.get(0), name -> new ArrayList<>())
                    .add((String) pair.get(1));
        }
        return Base64.getDecoder().decode((String) response.get("body"));
    }

    @Override
    public int getResponseCode() throws IOException {
        exchange();
        return responseCode;
    }

    @Override
    public InputStream getInputStream() throws IOException {
        String status = "HTTP status " + getResponseCode() + " from " + url.getHost();
        if (responseCode == HTTP_NOT_FOUND || responseCode == HTTP_GONE) {
            throw new java.io.FileNotFoundException(status);
        }
        if (responseCode >= HTTP_BAD_REQUEST) {
            throw new IOException(status);
        }
        return new ByteArrayInputStream(received);
    }

    @Override
    public InputStream getErrorStream() {
        return responseCode >= HTTP_BAD_REQUEST ? new ByteArrayInputStream(received) : null;
    }

    @Override
    public Map<String, List<String>> getHeaderFields() {
        try {
            exchange();
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        return Collections.unmodifiableMap(headers);
    }

    @Override
    public String getHeaderField(String name) {
        List<String> values = getHeaderFields().get(name);
        return values == null ? null : values.get(values.size() - 1);
    }
}
