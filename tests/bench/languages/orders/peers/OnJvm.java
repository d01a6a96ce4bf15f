package app;

import app.Orders.Minute;
import app.Orders.Order;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import com.fasterxml.jackson.databind.ObjectWriter;

import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringEncoder;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.file.sink.FileSink;
import org.apache.flink.connector.file.src.FileSource;
import org.apache.flink.connector.file.src.reader.TextLineInputFormat;
import org.apache.flink.core.fs.Path;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

import java.io.*;
import java.util.*;

/**
 * Runs the job on Flink or as a plain loop, in a JVM that stays warm. The arguments are Flink's options. Each line of the input has
 * "flink" or "loop", an input and an output, between tabs, and is answered when the job has ended.
 */
public final class OnJvm {
    private static final ObjectReader ORDERS = new ObjectMapper().readerFor(Order.class);
    private static final ObjectWriter ROWS = new ObjectMapper().writerFor(Minute.class);

    private OnJvm() {}

    public static void main(String[] args) throws Exception {
        Configuration options = new Configuration();
        // Falling back to Kryo would slow Flink down, so it is an error.
        options.setString("pipeline.generic-types", "false");
        for (String option : args) {
            options.setString(option.split("=", 2)[0], option.split("=", 2)[1]);
        }
        BufferedReader requests = new BufferedReader(new InputStreamReader(System.in));
        for (String request; (request = requests.readLine()) != null; ) {
            String[] words = request.split("\t");
            if (words[0].equals("flink")) {
                flink(options, words[1], words[2]);
            } else {
                loop(words[1], words[2]);
            }
            System.out.println("done");
        }
        System.exit(0);
    }

    private static void flink(Configuration options, String input, String output) throws Exception {
        var env = StreamExecutionEnvironment.createLocalEnvironment(1, options);
        var source = FileSource.forRecordStreamFormat(new TextLineInputFormat(), new Path(input)).build();
        var lines = env.fromSource(source, WatermarkStrategy.noWatermarks(), "lines");
        Orders.job(lines.map(line -> ORDERS.<Order>readValue(line)))
                .map(row -> ROWS.writeValueAsString(row))
                .sinkTo(FileSink.forRowFormat(new Path(output), new SimpleStringEncoder<String>()).build());
        env.execute();
    }

    private static void loop(String input, String output) throws IOException {
        var loop = new Orders.Loop();
        List<Minute> ended = new ArrayList<>();
        try (var lines = new BufferedReader(new FileReader(input));
                var rows = new BufferedWriter(new FileWriter(output))) {
            for (String line; (line = lines.readLine()) != null; ended.clear()) {
                loop.feed(ORDERS.readValue(line), ended::add);
                for (Minute row : ended) {
                    rows.append(ROWS.writeValueAsString(row)).append('\n');
                }
            }
        }
    }
}
