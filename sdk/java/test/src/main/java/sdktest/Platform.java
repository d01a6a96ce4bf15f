package sdktest;

import millrace.api.DataStream;
import millrace.api.StreamExecutionEnvironment;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.Random;

/** What a function gets from the host: requests, random numbers and a log. */
final class Platform {
    /** The builder makes this generator, in every subtask. */
    private static final Random RANDOM = new Random();

    private Platform() {}

    static void describe(StreamExecutionEnvironment env) {
        System.out.println("the first number is " + RANDOM.nextLong());
        DataStream<String> urls = Tests.lines(env, "urls");
        Tests.write(urls.map(Platform::post), "responses");
        Tests.write(
                urls.broadcast()
                        .map(url -> RANDOM.nextLong() + " " + Math.random())
                        .setParallelism(2),
                "random");
    }

    private static String post(String url) throws IOException {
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
