package sdktest;

import millrace.api.AggregateFunction;
import millrace.api.GlobalWindows;
import millrace.api.StreamExecutionEnvironment;
import millrace.values.Tuple2;

/** Functions whose results share objects: between keys, and within an accumulator. */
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
        Tests.write(
                Tests.lines(env, "tallied")
                        .keyBy(number -> "all")
                        .window(GlobalWindows.createWithEndOfStreamTrigger())
                        .aggregate(new Tallying()),
                "tally");
    }

    private static final class Tallying implements AggregateFunction<String, Tally, String> {
        @Override
        public Tally createAccumulator() {
            return Tally.create(1);
        }

        @Override
        public Tally add(String number, Tally tally) {
            return tally.add(Integer.parseInt(number));
        }

        @Override
        public String getResult(Tally tally) {
            return tally.result();
        }

        @Override
        public Tally merge(Tally a, Tally b) {
            throw new UnsupportedOperationException();
        }
    }
}
