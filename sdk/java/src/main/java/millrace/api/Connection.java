package millrace.api;

import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Map;

/**
 * A TCP connection, used like a {@code Socket}. It ends with the connector's attempt at the latest.
 * Closing one of its streams closes it.
 */
public final class Connection implements Closeable {
    /** Sends a request to the host and returns its answer. */
    interface Host {
        Object request(String operation, Object arguments) throws IOException;
    }

    /** Maximum number of bytes in one request, since each is copied several times. */
    private static final int CHUNK_BYTES_MAX = 1 << 16;

    private static final long DEFAULT_READ_TIMEOUT_MS = 30_000;

    private final Host host;
    private final Object handle;
    private final Input input = new Input();
    private final Output output = new Output();
    private long readTimeoutMs = DEFAULT_READ_TIMEOUT_MS;
    private boolean isClosed;

    Connection(Host host, Object handle) {
        this.host = host;
        this.handle = handle;
    }

    /**
     * Returns the stream of received bytes. It is buffered, and {@code available()} never waits.
     */
    public InputStream getInputStream() {
        return input;
    }

    /** Returns the stream to send with. It is not buffered: each write is sent at once. */
    public OutputStream getOutputStream() {
        return output;
    }

    /**
     * Sets how long a read waits before it throws a {@link SocketTimeoutException}, after which the
     * connection can still be used. The default is 30 seconds. Zero means not to wait at all.
     */
    public void setReadTimeout(Duration timeout) {
        readTimeoutMs = Math.min(Plan.notNegative(timeout), Integer.MAX_VALUE);
    }

    /** Switches to TLS, and trusts the machine's authorities. */
    public void startTls() throws IOException {
        startTls(Map.of());
    }

    /**
     * Switches to TLS, with settings like the option {@code tls} of {@code
     * docs/connect/connectors.md}.
     */
    public void startTls(Map<String, ?> options) throws IOException {
        checkOpen();
        // Anyone on the way could have written these, and later reads would pass them as protected.
        if (input.buffered() > 0) {
            throw new IOException(
                    input.buffered()
                            + " bytes have arrived before TLS and are unread: read the server's"
                            + " whole reply before startTls()");
        }
        host.request("startTls", List.of(handle, options));
    }

    @Override
    public void close() throws IOException {
        if (!isClosed) {
            isClosed = true;
            host.request("close", handle);
        }
    }

    private void checkOpen() throws IOException {
        if (isClosed) {
            throw new IOException("the connection is closed: connect again");
        }
    }

    private static void checkRange(byte[] bytes, int offset, int length) {
        if (offset < 0 || length < 0 || length > bytes.length - offset) {
            throw new IndexOutOfBoundsException(
                    length + " bytes from " + offset + " do not fit an array of " + bytes.length);
        }
    }

    private final class Input extends InputStream {
        private byte[] received = new byte[0];
        private int at;
        private boolean hasEnded;

        int buffered() {
            return received.length - at;
        }

        /** Returns whether there are bytes or the stream has ended, so that a read cannot wait. */
        private boolean fill(long timeoutMs) throws IOException {
            checkOpen();
            if (buffered() == 0 && !hasEnded) {
                Object bytes = host.request("receive", List.of(handle, CHUNK_BYTES_MAX, timeoutMs));
                if (bytes == null) {
                    return false;
                }
                received = Base64.getDecoder().decode((String) bytes);
                at = 0;
                hasEnded = received.length == 0;
            }
            return true;
        }

        private void await() throws IOException {
            if (!fill(readTimeoutMs)) {
                throw new SocketTimeoutException(
                        "nothing has arrived for "
                                + readTimeoutMs
                                + " ms: check the server, or call setReadTimeout()");
            }
        }

        @Override
        public int read() throws IOException {
            await();
            return hasEnded ? -1 : received[at++] & 0xff;
        }

        @Override
        public int read(byte[] bytes, int offset, int length) throws IOException {
            checkRange(bytes, offset, length);
            if (length == 0) {
                return 0;
            }
            await();
            int count = Math.min(length, buffered());
            System.arraycopy(received, at, bytes, offset, count);
            at += count;
            return hasEnded ? -1 : count;
        }

        @Override
        public int available() throws IOException {
            fill(0);
            return buffered();
        }

        @Override
        public void close() throws IOException {
            Connection.this.close();
        }
    }

    private final class Output extends OutputStream {
        @Override
        public void write(int value) throws IOException {
            write(new byte[] {(byte) value}, 0, 1);
        }

        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            checkRange(bytes, offset, length);
            checkOpen();
            for (int at = offset, end = offset + length; at < end; ) {
                int next = at + Math.min(end - at, CHUNK_BYTES_MAX);
                host.request("send", List.of(handle, Arrays.copyOfRange(bytes, at, next)));
                at = next;
            }
        }

        @Override
        public void close() throws IOException {
            Connection.this.close();
        }
    }
}
