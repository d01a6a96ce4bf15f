package sdktest;

import java.time.Instant;
import java.time.LocalDateTime;
import java.time.OffsetDateTime;
import java.time.format.DateTimeParseException;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.Function;

/** Parses timestamps that are valid or almost valid, since a component has its own parser. */
final class Timestamps {
    private static final List<String> TIMES =
            List.of(
                    "2024-02-29T23:59:59",
                    "0000-01-01T00:00:00",
                    "1969-12-31T23:59:60",
                    "2026-04-30T24:00:00");
    private static final List<String> OFFSETS =
            List.of("", "Z", "z", "+05:30", "-00:00", "-18:00", "+01", "+01:02:03");
    private static final String FRACTION = ".0123456789";
    private static final String MISTAKES = "0123456789+-:.TZ ";

    private Timestamps() {}

    static List<String> parseRandom(Random random) {
        List<String> results = new ArrayList<>();
        for (int i = 0; i < 10; i++) {
            StringBuilder text = new StringBuilder(TIMES.get(random.nextInt(TIMES.size())));
            text.append(FRACTION, 0, random.nextInt(FRACTION.length() + 1));
            text.append(OFFSETS.get(random.nextInt(OFFSETS.size())));
            if (random.nextBoolean()) {
                char mistake = MISTAKES.charAt(random.nextInt(MISTAKES.length()));
                text.setCharAt(random.nextInt(text.length()), mistake);
            }

            results.add(parse(text, Instant::parse));
            results.add(parse(text, OffsetDateTime::parse));
            results.add(parse(text, LocalDateTime::parse));
        }
        return results;
    }

    private static String parse(CharSequence text, Function<CharSequence, Object> parser) {
        try {
            return parser.apply(text).toString();
        } catch (DateTimeParseException error) {
            return text + " is invalid at " + error.getErrorIndex();
        }
    }
}
