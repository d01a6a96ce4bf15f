package sdktest;

import millrace.api.Collector;
import millrace.api.DataStream;
import millrace.api.StreamExecutionEnvironment;

import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.MDC;
import org.slf4j.MarkerFactory;

import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.LinkedBlockingQueue;

/** What a function gets from the host: requests, random numbers and a log. */
final class Platform {
    /** The builder makes this generator, in every subtask. */
    private static final Random RANDOM = new Random();

    private static final Logger LOG = LoggerFactory.getLogger(Platform.class);

    private Platform() {}

    static void describe(StreamExecutionEnvironment env) {
        System.out.println("the first number is " + RANDOM.nextLong());
        DataStream<String> urls = Tests.lines(env, "urls");
        Tests.write(urls.map(Platform::post), "responses");
        Tests.write(urls.flatMap(Platform::log), "logged");
        Tests.write(urls.flatMap(Platform::refused), "refused");
        Tests.write(
                urls.broadcast()
                        .map(url -> RANDOM.nextLong() + " " + Math.random())
                        .setParallelism(2),
                "random");
    }

    private static void log(String url, Collector<String> out) {
        PrintStream log = System.err;
        ByteArrayOutputStream lines = new ByteArrayOutputStream();
        System.setErr(new PrintStream(lines));
        MDC.put("user", "ann");
        LOG.debug("hidden");
        LOG.info("{} has {}", MDC.get("user"), new int[] {1, 2});
        LOG.warn(MarkerFactory.getMarker("audit"), "marked");
        LOG.atError().addArgument(7).log("fluent {}");
        LOG.error("failed for {}", "bob", new IOException("closed"));
        java.util.logging.Logger.getLogger("plain").warning("of the JDK");
        System.setErr(log);
        lines.toString().lines().filter(line -> !line.contains("at ")).forEach(out::collect);
    }

    /** What cannot work has to say so. */
    private static void refused(String url, Collector<String> out) {
        for (Callable<?> call :
                List.<Callable<?>>of(
                        () -> new LinkedBlockingQueue<>().take(),
                        () -> new File("pom.xml").exists(),
                        () -> url.matches("\\p{IsGreek}"),
                        () -> Platform.class.getResourceAsStream("Platform.class"),
                        () -> Platform.class.getResource("/sdktest"))) {
            try {
                out.collect("returns " + call.call());
            } catch (Exception error) {
                out.collect(error.getMessage().replaceAll(":.*", ""));
            }
        }
    }

    static String post(String url) throws IOException {
        HttpURLConnection connection = (HttpURLConnection) URI.create(url).toURL().openConnection();
        connection.setRequestProperty("X-Name", "ann");
        connection.setDoOutput(true);
        try (OutputStream body = connection.getOutputStream()) {
            body.write("t\u00fcr".getBytes(StandardCharsets.UTF_8));
        }
        try (InputStream body = connection.getInputStream()) {
            return connection.getResponseCode()
                    + " "
                    + connection.getHeaderField("X-Method")
                    + " "
                    + new String(body.readAllBytes(), StandardCharsets.UTF_8);
        }
    }
}
