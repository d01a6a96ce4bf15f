package sdktest;

import millrace.api.AggregateFunction;
import millrace.api.DataStream;
import millrace.api.FileSink;
import millrace.api.FileSource;
import millrace.api.OpenContext;
import millrace.api.RichMapFunction;
import millrace.api.StreamExecutionEnvironment;
import millrace.api.ValueStateDescriptor;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.TreeSet;

/** Applications with one mistake each. */
final class Mistakes {
    record Item(String name, int count) {}

    static final class Immutable {
        final String text;

        Immutable(String text) {
            this.text = text;
        }
    }

    record Doubled(int number) {
        Doubled {
            number *= 2;
        }
    }

    static final class Cached {
        String text;
        int hash;

        static Cached of(String text) {
            Cached cached = new Cached();
            cached.text = text;
            cached.hash = text.hashCode();
            return cached;
        }

        @Override
        public boolean equals(Object other) {
            return other instanceof Cached cached && cached.text.equals(text);
        }

        @Override
        public int hashCode() {
            return hash;
        }
    }

    private Mistakes() {}

    static void describe(StreamExecutionEnvironment env, String mistake) {
        DataStream<String> lines = Tests.lines(env, "lines");
        DataStream<?> result =
                switch (mistake) {
                    case "throws" -> lines.map(line -> 10 / (line.length() - line.length()));
                    case "reference" -> lines.map(Long::parseLong);
                    case "class" -> lines.map(Immutable::new);
                    case "builder" -> lines.map(StringBuilder::new);
                    case "comparator" ->
                            lines.map(line -> new TreeSet<String>(Comparator.reverseOrder()));
                    case "cycle" ->
                            lines.map(
                                    line -> {
                                        List<Object> list = new ArrayList<>();
                                        list.add(list);
                                        return list;
                                    });
                    case "constructor" -> lines.map(line -> new Doubled(1));
                    case "equals" -> lines.keyBy(Cached::of).reduce((a, b) -> a);
                    case "accumulator" ->
                            lines.keyBy(line -> line).countWindow(1).aggregate(new Concatenation());
                    case "null key" -> lines.keyBy(line -> null).reduce((a, b) -> a);
                    case "sum" -> lines.union(lines.map(line -> line)).keyBy(line -> line).sum(1);
                    case "window" -> lines.keyBy(line -> line).countWindow(0).sum(1);
                    case "unkeyed" -> lines.map(new Counter(true));
                    case "undeclared" -> lines.keyBy(line -> line).map(new Counter(false));
                    case "missing" ->
                            lines.map(line -> (Object) line)
                                    .union(
                                            Tests.read(
                                                            env,
                                                            FileSource.json(Item.class, "in"),
                                                            "items")
                                                    .map(item -> item));
                    default -> throw new IllegalArgumentException("no case " + mistake);
                };
        result.sinkTo(FileSink.json("out")).name("rows");
    }

    private static final class Concatenation
            implements AggregateFunction<String, StringBuilder, String> {
        @Override
        public StringBuilder createAccumulator() {
            return new StringBuilder();
        }

        @Override
        public StringBuilder add(String line, StringBuilder text) {
            return text.append(line);
        }

        @Override
        public String getResult(StringBuilder text) {
            return text.toString();
        }

        @Override
        public StringBuilder merge(StringBuilder a, StringBuilder b) {
            return a.append(b);
        }
    }

    private static final class Counter extends RichMapFunction<String, Long> {
        private final ValueStateDescriptor<Long> count = new ValueStateDescriptor<>("count");
        private final boolean declares;

        Counter(boolean declares) {
            this.declares = declares;
        }

        @Override
        public void open(OpenContext context) {
            if (declares) {
                getRuntimeContext().getState(count);
            }
        }

        @Override
        public Long map(String line) {
            return getRuntimeContext().getState(count).value();
        }
    }
}
