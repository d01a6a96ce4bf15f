package sdktest;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import millrace.api.Application;
import millrace.api.Connection;
import millrace.api.ConnectorContext;
import millrace.api.CustomSink;
import millrace.api.CustomSource;
import millrace.api.FileSource;
import millrace.api.Format;
import millrace.api.Polled;
import millrace.api.PostgresLookup;
import millrace.api.SinkWriter;
import millrace.api.SourceReader;
import millrace.api.StreamExecutionEnvironment;
import millrace.testing.ConnectorCheck;
import millrace.testing.TestRun;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

import java.io.IOException;
import java.io.InputStream;
import java.math.BigDecimal;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;

/** Sources and sinks of the application's own, and look-ups in tables, in this JVM. */
class ConnectorsTest {
    record Order(int customer, BigDecimal price) {}

    record Customer(int id, String name) {}

    record Stock(Map<Integer, Long> counts) {}

    /** The first price would not survive a double. */
    private static final List<Order> ORDERS =
            List.of(
                    new Order(1, new BigDecimal("0.12345678901234567890")),
                    new Order(2, new BigDecimal("2.50")),
                    new Order(3, new BigDecimal("7")),
                    new Order(4, new BigDecimal("8")));

    @TempDir Path folder;

    /** Writes a file for each transaction, and renames it to commit. */
    private class StagedFiles implements SinkWriter<Order> {
        Path staged(String transaction) {
            return folder.resolve(transaction + ".staged");
        }

        @Override
        public void write(String transaction, List<Order> orders) throws IOException {
            append(
                    staged(transaction),
                    orders.stream().map(order -> order.customer() + " " + order.price()).toList());
        }

        @Override
        public String prepare(String transaction) {
            return transaction + ".done";
        }

        @Override
        public void commit(String transaction, String prepared) throws IOException {
            if (Files.exists(staged(transaction))) {
                Files.move(staged(transaction), folder.resolve(prepared));
            }
        }

        @Override
        public List<String> recover() throws IOException {
            return files(".staged").stream()
                    .map(file -> file.getFileName().toString().replace(".staged", ""))
                    .toList();
        }

        @Override
        public void abort(String transaction) throws IOException {
            Files.deleteIfExists(staged(transaction));
        }
    }

    private class AppendsAgain extends StagedFiles {
        @Override
        public void commit(String transaction, String prepared) throws IOException {
            if (Files.exists(staged(transaction))) {
                append(folder.resolve(prepared), Files.readAllLines(staged(transaction)));
            }
        }
    }

    private static void append(Path file, List<String> lines) throws IOException {
        Files.write(file, lines, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    }

    private List<Path> files(String suffix) throws IOException {
        try (Stream<Path> files = Files.list(folder)) {
            return files.filter(file -> file.toString().endsWith(suffix)).toList();
        }
    }

    private ConnectorCheck checkFiles(CustomSink<Order> sink) {
        return ConnectorCheck.sink(
                sink,
                ORDERS,
                () -> {
                    List<Order> orders = new ArrayList<>();
                    for (Path file : files(".done")) {
                        for (String line : Files.readAllLines(file)) {
                            String[] parts = line.split(" ");
                            orders.add(
                                    new Order(
                                            Integer.parseInt(parts[0]), new BigDecimal(parts[1])));
                        }
                    }
                    return orders;
                },
                () -> {
                    for (Path file : files("")) {
                        Files.delete(file);
                    }
                });
    }

    private static Polled<Order> orderAt(int index) {
        return index == ORDERS.size()
                ? Polled.finished(List.of(), "" + index)
                : Polled.more(List.of(ORDERS.get(index)), "" + (index + 1));
    }

    private static SourceReader<Order> orders(ConnectorContext context) {
        return (split, offset) -> orderAt(offset.isEmpty() ? 0 : Integer.parseInt(offset));
    }

    private static void assertFails(Executable run, String... parts) {
        String error = assertThrows(RuntimeException.class, run).getMessage();
        assertTrue(Stream.of(parts).allMatch(error::contains), error);
    }

    @Test
    void aSinkThatRenamesItsFilesPasses() {
        checkFiles(CustomSink.of(Format.json(Order.class), context -> new StagedFiles())).run();
    }

    @Test
    void aSinkWhoseCommitAppendsAgainFails() {
        var sink = CustomSink.of(Format.json(Order.class), context -> new AppendsAgain());
        assertFails(checkFiles(sink)::run, "repeated");
    }

    @Test
    void aSinkThatOnlyWritesDeliversAtLeastOnce() {
        List<byte[]> target = new ArrayList<>();
        ConnectorCheck check =
                ConnectorCheck.sink(
                        CustomSink.of(
                                Format.bytes(),
                                context -> (transaction, records) -> target.addAll(records)),
                        List.of(new byte[] {-1, 0}, new byte[] {7}, new byte[] {8}, new byte[0]),
                        () -> target,
                        target::clear);
        assertFails(check::run, "killed", "repeated");
        check.atLeastOnce().run();
    }

    @Test
    void recordsAreComparedAsJson() {
        List<Stock> target = new ArrayList<>();
        ConnectorCheck.sink(
                        CustomSink.of(
                                Format.json(Stock.class),
                                context -> (transaction, records) -> target.addAll(records)),
                        Stream.of(1, 2, 3, 4)
                                .map(id -> new Stock(new TreeMap<>(Map.of(id, 2L))))
                                .toList(),
                        () -> target,
                        target::clear)
                .atLeastOnce()
                .run();
    }

    @Test
    void aSourceThatResumesAtItsOffsetPasses() {
        var source = CustomSource.of(Format.json(Order.class), ConnectorsTest::orders);
        ConnectorCheck.source(source, ORDERS).run();
    }

    @Test
    void aSourceThatIgnoresItsOffsetFails() {
        CustomSource<Order> source =
                CustomSource.of(
                        Format.json(Order.class),
                        context -> {
                            int[] next = {0};
                            return (split, offset) -> orderAt(next[0]++);
                        });
        assertFails(ConnectorCheck.source(source, ORDERS)::run, "killed");
    }

    private static ConnectorCheck checkText(SourceReader<String> reader) {
        return ConnectorCheck.source(
                CustomSource.of(Format.text(), context -> reader), List.of("a"));
    }

    @Test
    void mistakesAreExplained() {
        assertFails(checkText(null)::run, "the factory has returned null");
        assertFails(checkText((split, offset) -> null)::run, "poll() has returned null");
        assertFails(
                checkText((split, offset) -> Polled.more(List.of(), null))::run,
                "the offset is null",
                "(ConnectorsTest.java:");
        assertFails(() -> checkText(null).secret("pw", "x"), "list it in secrets()");
        assertFails(
                () -> CustomSink.of(Format.of("debezium-json", Order.class), context -> null),
                "text(), bytes() or json()");
    }

    @Test
    void aConnectionTalksToAServer() throws Exception {
        // More than one request carries.
        byte[] sent = new byte[70_000];
        new Random(1).nextBytes(sent);
        try (ServerSocket server = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
            FutureTask<Void> echo =
                    new FutureTask<>(
                            () -> {
                                try (Socket socket = server.accept()) {
                                    byte[] bytes = socket.getInputStream().readNBytes(sent.length);
                                    socket.getOutputStream().write(bytes);
                                }
                                return null;
                            });
            new Thread(echo).start();
            AtomicBoolean hasTalked = new AtomicBoolean();
            CustomSource<String> source =
                    CustomSource.of(
                            Format.text(),
                            context -> {
                                if (!hasTalked.getAndSet(true)) {
                                    talk(context.connect("127.0.0.1", server.getLocalPort()), sent);
                                }
                                return (split, offset) ->
                                        Polled.finished(
                                                offset.isEmpty()
                                                        ? List.of(context.secret("pw"))
                                                        : List.of(),
                                                "end");
                            });
            ConnectorCheck.source(source.secrets("pw"), List.of("x")).secret("pw", "x").run();
            echo.get();
        }
    }

    private static void talk(Connection connection, byte[] sent) throws IOException {
        InputStream input = connection.getInputStream();
        connection.setReadTimeout(Duration.ofMillis(1));
        assertThrows(SocketTimeoutException.class, input::read);
        assertEquals(0, input.available());
        connection.setReadTimeout(Duration.ofMinutes(1));
        connection.getOutputStream().write(sent);
        assertEquals(sent[0] & 0xff, input.read());
        assertTrue(
                assertThrows(IOException.class, connection::startTls)
                        .getMessage()
                        .contains("unread"));
        assertArrayEquals(Arrays.copyOfRange(sent, 1, sent.length), input.readAllBytes());
        assertEquals(-1, input.read());
        input.close();
        connection.close();
        assertThrows(IOException.class, () -> connection.getOutputStream().write(1));
    }

    @Test
    void aRunReplacesConnectorsWithoutOpeningThem() {
        Application.Main main =
                args -> {
                    var env = StreamExecutionEnvironment.getExecutionEnvironment();
                    CustomSource<Order> source =
                            CustomSource.of(Format.json(Order.class), context -> fail());
                    Tests.read(env, source.bounded().secrets("pw"), "orders")
                            .map(order -> "" + order.customer())
                            .sinkTo(CustomSink.of(Format.text(), context -> fail()))
                            .name("rows");
                    env.execute();
                };
        assertEquals(
                List.of("1", "2", "3", "4"),
                TestRun.of(main).built(false).json("orders", ORDERS).rows("rows"));
    }

    @Test
    void aLookupFindsTheRowsOfATable() {
        PostgresLookup lookup =
                PostgresLookup.of("postgres://app@127.0.0.1/shop", "customers", "id")
                        .fields("customer");
        Application.Main main =
                args -> {
                    var env = StreamExecutionEnvironment.getExecutionEnvironment();
                    Tests.write(
                            Tests.read(env, FileSource.json(Order.class, "in"), "orders")
                                    .lookup(lookup, Order.class, Customer.class)
                                    .name("customers")
                                    .map(
                                            found ->
                                                    found.input().price()
                                                            + " "
                                                            + found.rows().stream()
                                                                    .map(Customer::name)
                                                                    .toList()),
                            "rows");
                    env.execute();
                };
        List<?> customers =
                List.of(
                        new Customer(1, "ann"),
                        new Customer(2, "bo"),
                        Map.of("id", 2, "name", "cy"));
        assertEquals(
                List.of("0.12345678901234567890 [ann]", "2.50 [bo, cy]", "7 []", "8 []"),
                TestRun.of(main)
                        .built(false)
                        .json("orders", ORDERS)
                        .table("customers", customers)
                        .rows("rows"));
    }
}
