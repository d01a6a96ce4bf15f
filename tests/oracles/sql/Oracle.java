// Reads paths of SQL files, runs each on Apache Flink, and writes the table that its last statement, a query, ends up with.
//
// The first line is "-- " and the columns with their types, without NOT NULL. Each other line is a row, as a JSON array
// without spaces. The changelog is folded: +I and +U add a row, -U and -D remove one. Equal rows are repeated, and
// lines are sorted by their UTF-8 bytes.
//
//   NULL, BOOLEAN, integers   null, true, -7
//   DECIMAL                   all digits of its scale: 1.50
//   DOUBLE, FLOAT             rounded to 12 or 6 digits, without exponent or final zeros; "NaN", "Infinity"
//   CHAR, STRING              a JSON string; only quote, backslash and control characters (as u00XX) are escaped
//   BYTES                     "x'00ff'"
//   DATE, TIME, TIMESTAMP     "2025-03-30 01:59:00.250", with as many digits as the precision
//   TIMESTAMP_LTZ             the same in UTC, followed by Z
//   ARRAY, ROW                an array
//   MAP, MULTISET             a sorted array of [key, value] or [element, count]

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.*;
import java.math.BigDecimal;
import java.math.MathContext;
import java.math.RoundingMode;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.*;
import java.time.format.DateTimeFormatter;
import java.util.*;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.*;
import org.apache.flink.table.catalog.Column;
import org.apache.flink.table.types.logical.LogicalType;
import org.apache.flink.table.types.logical.utils.LogicalTypeChecks;
import org.apache.flink.types.Row;
import org.apache.flink.types.RowKind;
import org.apache.flink.util.CloseableIterator;

public final class Oracle {
    static final Pattern SET = Pattern.compile("(?i)SET\\s+'([^']*)'\\s*=\\s*'([^']*)'");
    static final Pattern PATH = Pattern.compile("'path'\\s*=\\s*'([^']*)'");
    static final Comparator<String> BY_BYTES = (a, b) -> Arrays.compareUnsigned(a.getBytes(UTF_8), b.getBytes(UTF_8));

    public static void main(String[] args) throws Exception {
        serve(file -> answer(Path.of(file), Map.of()));
    }

    interface Handler {
        String answer(String request) throws Exception;
    }

    static void serve(Handler handler) {
        // Flink prints generated code that it cannot compile.
        PrintStream output = System.out;
        System.setOut(new PrintStream(OutputStream.nullOutputStream()));
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        try {
            for (String line; (line = input.readLine()) != null; ) output.println(handler.answer(line));
        } catch (Throwable error) {
            error.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    /** Writes the rows or Flink's error beside the file, and returns that path. */
    static String answer(Path file, Map<String, String> options) throws Exception {
        String text;
        try {
            TableEnvironment tables = environment(options);
            text = run(tables, prepare(tables, file));
        } catch (Exception | AssertionError | StackOverflowError error) {
            Throwable cause = error;
            while (cause.getCause() != null && cause.getCause().getMessage() != null) cause = cause.getCause();
            // A port in use or a full disk says nothing about the query.
            if (cause instanceof IOException failure) throw failure;
            text = "error: " + cause + "\n";
        }
        return Files.writeString(Path.of(file.toString().replaceFirst("\\.sql$", "") + ".rows"), text).toString();
    }

    static TableEnvironment environment(Map<String, String> given) {
        int port = Integer.getInteger("oracle.port");
        Map<String, String> options = new HashMap<>();
        for (String key : List.of("rest.address", "rest.bind-address", "jobmanager.rpc.address", "jobmanager.bind-host",
                "taskmanager.host", "taskmanager.bind-host")) {
            options.put(key, "127.0.0.1");
        }
        options.put("rest.bind-port", port + "-" + (port + 13));
        options.put("blob.server.port", (port + 14) + "-" + (port + 28));
        options.put("taskmanager.collect-sink.port", String.valueOf(port + 29));
        options.put("taskmanager.memory.network.min", "16mb");
        options.put("taskmanager.memory.network.max", "16mb");
        options.put("heartbeat.timeout", "30min");
        options.put("pekko.ask.timeout", "30min");
        options.put("restart-strategy.type", "none");
        options.put("parallelism.default", "1");
        options.put("table.local-time-zone", "UTC");
        options.putAll(given);
        return TableEnvironment.create(
                EnvironmentSettings.newInstance().inStreamingMode().withConfiguration(Configuration.fromMap(options)).build());
    }

    /** Executes all statements but the last, which it returns. Paths are relative to the file. */
    static String prepare(TableEnvironment tables, Path file) throws Exception {
        List<String> statements = statements(Files.readString(file));
        Path folder = file.toAbsolutePath().getParent();
        for (String statement : statements.subList(0, statements.size() - 1)) {
            Matcher set = SET.matcher(statement);
            if (set.matches()) {
                tables.getConfig().set(set.group(1), set.group(2));
            } else {
                tables.executeSql(PATH.matcher(statement).replaceAll(
                        path -> Matcher.quoteReplacement("'path' = '" + folder.resolve(path.group(1)).normalize() + "'")));
            }
        }
        return statements.get(statements.size() - 1);
    }

    /** Cuts at semicolons outside quotes, and drops line comments. */
    static List<String> statements(String text) {
        List<String> all = new ArrayList<>();
        StringBuilder one = new StringBuilder();
        Matcher token = Pattern.compile("(?s)'[^']*'|`[^`]*`|--[^\n]*|.").matcher(text + "\n;");
        while (token.find()) {
            if (token.group().equals(";")) {
                if (!one.toString().isBlank()) all.add(one.toString().strip());
                one.setLength(0);
            } else if (!token.group().startsWith("--")) {
                one.append(token.group());
            }
        }
        return all;
    }

    static String run(TableEnvironment tables, String query) throws Exception {
        TableResult result = tables.executeSql(query);
        List<Column> columns = result.getResolvedSchema().getColumns();
        List<LogicalType> types = columns.stream().map(column -> column.getDataType().getLogicalType()).toList();
        Map<String, Integer> counts = new TreeMap<>(BY_BYTES);
        try (CloseableIterator<Row> changes = result.collect()) {
            while (changes.hasNext()) {
                Row row = changes.next();
                boolean adds = row.getKind() == RowKind.INSERT || row.getKind() == RowKind.UPDATE_AFTER;
                counts.merge(row(row, types), adds ? 1 : -1, Integer::sum);
            }
        }
        StringJoiner head = new StringJoiner(", ", "-- ", "\n");
        for (Column column : columns) {
            head.add(column.getName() + " " + column.getDataType().toString().replaceAll(" NOT NULL| \\*[A-Z]+\\*", ""));
        }
        StringBuilder out = new StringBuilder(head.toString());
        counts.forEach((line, count) -> {
            if (count < 0) throw new IllegalStateException("the changelog removes a row that it never added: " + line);
            out.append((line + "\n").repeat(count));
        });
        return out.toString();
    }

    static String row(Row row, List<LogicalType> types) {
        StringJoiner out = new StringJoiner(",", "[", "]");
        for (int at = 0; at < types.size(); at++) out.add(value(row.getField(at), types.get(at)));
        return out.toString();
    }

    static String value(Object value, LogicalType type) {
        List<LogicalType> inner = type.getChildren();
        if (value instanceof String text) return quote(text);
        if (value instanceof BigDecimal number) return number.toPlainString();
        if (value instanceof Double number) return rounded(number, 12);
        if (value instanceof Float number) return rounded(number, 6);
        if (value == null || value instanceof Boolean || value instanceof Number) return String.valueOf(value);
        if (value instanceof byte[] bytes) return quote("x'" + HexFormat.of().formatHex(bytes) + "'");
        if (value instanceof LocalDate date) return quote(date.toString());
        if (value instanceof LocalTime time) return quote(clock("HH:mm:ss", type).format(time));
        if (value instanceof LocalDateTime time) return quote(clock("uuuu-MM-dd HH:mm:ss", type).format(time));
        if (value instanceof Instant time) return quote(clock("uuuu-MM-dd HH:mm:ss", type).format(time.atOffset(ZoneOffset.UTC)) + "Z");
        if (value instanceof Row row) return row(row, inner);
        List<String> parts = new ArrayList<>();
        if (value instanceof Map<?, ?> map) {
            map.forEach((key, entry) -> parts.add(
                    "[" + value(key, inner.get(0)) + "," + (inner.size() > 1 ? value(entry, inner.get(1)) : entry) + "]"));
            parts.sort(BY_BYTES);
        } else if (value.getClass().isArray()) {
            for (int at = 0; at < java.lang.reflect.Array.getLength(value); at++) {
                parts.add(value(java.lang.reflect.Array.get(value, at), inner.get(0)));
            }
        } else {
            throw new IllegalArgumentException("no canonical form for " + type);
        }
        return "[" + String.join(",", parts) + "]";
    }

    static DateTimeFormatter clock(String pattern, LogicalType type) {
        int digits = LogicalTypeChecks.getPrecision(type);
        return DateTimeFormatter.ofPattern(digits == 0 ? pattern : pattern + "." + "S".repeat(digits));
    }

    static String rounded(double number, int digits) {
        if (!Double.isFinite(number)) return quote(Double.toString(number));
        return new BigDecimal(number).round(new MathContext(digits, RoundingMode.HALF_EVEN)).stripTrailingZeros().toPlainString();
    }

    static String quote(String text) {
        StringBuilder out = new StringBuilder("\"");
        for (char letter : text.toCharArray()) {
            if (letter == '"' || letter == '\\') out.append('\\').append(letter);
            else if (letter < ' ') out.append("\\u").append(HexFormat.of().toHexDigits(letter));
            else out.append(letter);
        }
        return out.append('"').toString();
    }
}
