package sdktest;

import millrace.api.StreamExecutionEnvironment;
import millrace.values.Tuple2;

/** A reduce function that returns the same object for every key. */
final class Sharing {
    private Sharing() {}

    static void describe(StreamExecutionEnvironment env) {
        Tuple2<String, Long> result = Tuple2.of("", 0L);
        Tests.write(
                Tests.lines(env, "letters")
                        .map(letter -> Tuple2.of(letter, 1L))
                        .keyBy(pair -> pair.f0)
                        .reduce(
                                (a, b) -> {
                                    result.f1 = a.f1 + b.f1;
                                    result.f0 = b.f0;
                                    return result;
                                })
                        .map(pair -> pair.f0 + pair.f1),
                "reused");
    }
}
