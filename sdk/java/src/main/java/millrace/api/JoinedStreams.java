package millrace.api;

import millrace.values.Copies;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Two streams whose records meet by key and window: {@code
 * a.join(b).where(..).equalTo(..).window(..).apply(..)}.
 */
public final class JoinedStreams<A, B> {
    private final DataStream<A> first;
    private final DataStream<B> second;

    JoinedStreams(DataStream<A> first, DataStream<B> second) {
        this.first = first;
        this.second = second;
    }

    public <K> Where<K> where(KeySelector<A, K> selector) {
        return new Where<>(first.keyBy(selector));
    }

    /** The first stream has its key. */
    public final class Where<K> {
        private final KeyedStream<A, K> keyed;

        private Where(KeyedStream<A, K> keyed) {
            this.keyed = keyed;
        }

        public EqualTo equalTo(KeySelector<B, K> selector) {
            return new EqualTo(
                    Plan.fields("of", keyed.keyed, "with", second.keyBy(selector).keyed));
        }
    }

    /** Both streams have their keys. */
    public final class EqualTo {
        private final Map<String, Object> inputs;

        private EqualTo(Map<String, Object> inputs) {
            this.inputs = inputs;
        }

        public WithWindow window(WindowAssigner<?> assigner) {
            WithWindow windowed = new WithWindow();
            windowed.settings.putAll(inputs);
            windowed.settings.put("windows", assigner.described);
            return windowed;
        }
    }

    /** The streams have their keys and windows. */
    public final class WithWindow {
        private final Map<String, Object> settings = Plan.fields();

        private WithWindow() {}

        public WithWindow allowedLateness(Duration lateness) {
            settings.put("latenessMs", Plan.notNegative(lateness));
            return this;
        }

        public <R> SingleOutputStreamOperator<R> apply(JoinFunction<A, B, R> function) {
            return add(
                    function,
                    (firsts, seconds, out) -> {
                        for (A a : firsts) {
                            for (B b : seconds) {
                                // The function may change its arguments, which other pairs need
                                // too.
                                out.collect(function.join(Copies.of(a), Copies.of(b)));
                            }
                        }
                    });
        }

        public <R> SingleOutputStreamOperator<R> apply(CoGroupFunction<A, B, R> function) {
            return add(function, function);
        }

        private <R> SingleOutputStreamOperator<R> add(
                Object function, CoGroupFunction<A, B, R> groups) {
            return new Operator(first.plan, "coGroup", new LinkedHashMap<>(settings))
                    .storing(Types.ANY, first.type, second.type)
                    .add(
                            function,
                            batch ->
                                    batch.eachWindow(
                                            row ->
                                                    groups.coGroup(
                                                            Batch.item(row, 2),
                                                            Batch.item(row, 3),
                                                            batch.collector())));
        }
    }
}
