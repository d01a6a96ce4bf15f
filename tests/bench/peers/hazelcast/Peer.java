import static com.hazelcast.jet.aggregate.AggregateOperations.counting;
import static com.hazelcast.jet.aggregate.AggregateOperations.maxBy;
import static com.hazelcast.jet.aggregate.AggregateOperations.toList;
import static com.hazelcast.jet.pipeline.WindowDefinition.sliding;
import static com.hazelcast.jet.pipeline.WindowDefinition.tumbling;

import com.hazelcast.config.Config;
import com.hazelcast.config.JoinConfig;
import com.hazelcast.config.NetworkConfig;
import com.hazelcast.core.Hazelcast;
import com.hazelcast.core.HazelcastInstance;
import com.hazelcast.function.ComparatorEx;
import com.hazelcast.function.FunctionEx;
import com.hazelcast.jet.Job;
import com.hazelcast.jet.Traverser;
import com.hazelcast.jet.Traversers;
import com.hazelcast.jet.accumulator.LongAccumulator;
import com.hazelcast.jet.config.JobConfig;
import com.hazelcast.jet.config.ProcessingGuarantee;
import com.hazelcast.jet.core.AbstractProcessor;
import com.hazelcast.jet.core.BroadcastKey;
import com.hazelcast.jet.core.EventTimePolicy;
import com.hazelcast.jet.core.JobStatus;
import com.hazelcast.jet.core.ProcessorMetaSupplier;
import com.hazelcast.jet.core.ProcessorSupplier;
import com.hazelcast.jet.core.Watermark;
import com.hazelcast.jet.datamodel.KeyedWindowResult;
import com.hazelcast.jet.pipeline.Pipeline;
import com.hazelcast.jet.pipeline.Sinks;
import com.hazelcast.jet.pipeline.Sources;
import com.hazelcast.jet.pipeline.StreamStage;
import java.io.Serializable;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLongArray;

/**
 * wc, q5, q7 and q8 on Hazelcast Jet, with the records that the example nexmark makes.
 *
 * <p>Run as {@code QUERY PARALLELISM WARM-UP SECONDS}. Prints the records for each second of processor time, without and then with a
 * snapshot each second.
 */
public final class Peer {
    // Records made by each source, 64 bytes apart.
    static final AtomicLongArray MADE = new AtomicLongArray(64 * 8);

    record Named(long id, String name) {}

    record Offered(long seller, long reserve) {}

    interface Maker extends Serializable {
        Object make(long i);
    }

    /** The records i = index, index + p, ...; with a policy their times and watermarks too. Its place is in snapshots. */
    static final class Generated extends AbstractProcessor {
        private final Maker maker;
        private final long end;
        private final EventTimePolicy<Object> policy;
        private int index;
        private int total;
        private long next;
        private long made;
        private long frame = Long.MIN_VALUE;
        private Object pending;

        Generated(Maker maker, long end, EventTimePolicy<Object> policy) {
            this.maker = maker;
            this.end = end;
            this.policy = policy;
        }

        @Override
        protected void init(Context context) {
            index = context.globalProcessorIndex();
            total = context.totalParallelism();
            next = index;
        }

        @Override
        public boolean complete() {
            boolean more = emit();
            MADE.setRelease(index * 8, made);
            return !more;
        }

        private boolean emit() {
            while (next < end) {
                if (pending == null) {
                    if (policy != null) {
                        long at = Input.time(next);
                        long size = policy.watermarkThrottlingFrameSize();
                        if (at >= frame + size || frame == Long.MIN_VALUE) {
                            long begun = at - at % size;
                            if (!tryEmit(new Watermark(begun))) {
                                return true;
                            }
                            frame = begun;
                        }
                        pending = policy.wrapFn().apply(maker.make(next), at);
                    } else {
                        pending = maker.make(next);
                    }
                }
                if (!tryEmit(pending)) {
                    return true;
                }
                pending = null;
                next += total;
                made++;
            }
            return false;
        }

        @Override
        public boolean saveToSnapshot() {
            return tryEmitToSnapshot(BroadcastKey.broadcastKey(index), next);
        }

        @Override
        @SuppressWarnings("unchecked")
        protected void restoreFromSnapshot(Object key, Object value) {
            if (((BroadcastKey<Integer>) key).key() == index) {
                next = (Long) value;
            }
        }
    }

    static ProcessorMetaSupplier source(int p, Maker maker, long end, EventTimePolicy<Object> policy) {
        return ProcessorMetaSupplier.of(p, ProcessorSupplier.of(() -> new Generated(maker, end, policy)));
    }

    static StreamStage<Object> events(Pipeline pipeline, int p, long end) {
        FunctionEx<EventTimePolicy<? super Object>, ProcessorMetaSupplier> made =
                policy -> source(p, Input::event, end, (EventTimePolicy<Object>) policy);
        return pipeline.readFrom(Sources.<Object>streamFromProcessorWithWatermarks("events", true, made))
                .withNativeTimestamps(0).setLocalParallelism(p);
    }

    static final class Words implements Traverser<String> {
        private final String sentence;
        private int at;

        Words(String sentence) {
            this.sentence = sentence;
        }

        @Override
        public String next() {
            if (at < 0) {
                return null;
            }
            int end = sentence.indexOf(' ', at);
            String word = end < 0 ? sentence.substring(at) : sentence.substring(at, end);
            at = end < 0 ? -1 : end + 1;
            return word;
        }
    }

    static Pipeline pipeline(String query, int p) {
        long end = Long.MAX_VALUE;
        Pipeline pipeline = Pipeline.create();
        switch (query) {
            case "wc" -> {
                ProcessorMetaSupplier sentences = source(p, Input::sentence, end, null);
                write(pipeline.readFrom(Sources.<String>streamFromProcessor("sentences", sentences)).withoutTimestamps()
                        .setLocalParallelism(p)
                        .flatMap(Words::new).setLocalParallelism(p)
                        .groupingKey(word -> word)
                        .mapStateful(LongAccumulator::new, (seen, word, same) -> Map.entry(word, seen.add(1).get()))
                        .setLocalParallelism(p), p);
            }
            case "q5" -> write(events(pipeline, p, end)
                    .map(event -> event instanceof Input.Bid bid ? (Long) bid.auction() : null).setLocalParallelism(p)
                    .window(sliding(10_000, 2_000)).groupingKey(auction -> auction).aggregate(counting()).setLocalParallelism(p)
                    .window(tumbling(2_000)).aggregate(maxBy(ComparatorEx.comparingLong(KeyedWindowResult<Long, Long>::result)))
                    .setLocalParallelism(p), p);
            case "q7" -> write(events(pipeline, p, end)
                    .map(event -> event instanceof Input.Bid bid ? bid : null).setLocalParallelism(p)
                    .window(tumbling(10_000)).aggregate(maxBy(ComparatorEx.comparingLong(Input.Bid::price))).setLocalParallelism(p), p);
            case "q8" -> {
                StreamStage<Object> events = events(pipeline, p, end);
                StreamStage<Named> persons = events
                        .map(event -> event instanceof Input.Person it ? new Named(it.id(), it.name()) : null).setLocalParallelism(p);
                StreamStage<Offered> auctions = events
                        .map(event -> event instanceof Input.Auction it ? new Offered(it.seller(), it.reserve()) : null).setLocalParallelism(p);
                write(persons.groupingKey(Named::id).window(tumbling(10_000))
                        .aggregate2(toList(), auctions.groupingKey(Offered::seller), toList()).setLocalParallelism(p)
                        .flatMap(row -> {
                            List<Named> names = row.result().f0();
                            List<Offered> offers = row.result().f1();
                            if (names.isEmpty() || offers.isEmpty()) {
                                return Traversers.<Object[]>empty();
                            }
                            List<Object[]> rows = new ArrayList<>(offers.size());
                            for (Named named : names) {
                                for (Offered offered : offers) {
                                    rows.add(new Object[] {named.id, named.name, offered.reserve});
                                }
                            }
                            return Traversers.traverseIterable(rows);
                        }).setLocalParallelism(p), p);
            }
            default -> throw new IllegalArgumentException(query);
        }
        return pipeline;
    }

    static <T> void write(StreamStage<T> rows, int p) {
        rows.writeTo(Sinks.noop()).setLocalParallelism(p);
    }

    static HazelcastInstance start(int p) {
        Config config = new Config();
        config.setClusterName("peers");
        config.setProperty("hazelcast.phone.home.enabled", "false");
        config.setProperty("hazelcast.socket.bind.any", "false");
        NetworkConfig network = config.getNetworkConfig().setPort(18210).setPortAutoIncrement(true);
        network.getInterfaces().setEnabled(true).addInterface("127.0.0.1");
        JoinConfig join = network.getJoin();
        join.getMulticastConfig().setEnabled(false);
        join.getAutoDetectionConfig().setEnabled(false);
        join.getTcpIpConfig().setEnabled(false);
        join.getAwsConfig().setEnabled(false);
        join.getGcpConfig().setEnabled(false);
        join.getAzureConfig().setEnabled(false);
        join.getKubernetesConfig().setEnabled(false);
        join.getEurekaConfig().setEnabled(false);
        config.getJetConfig().setEnabled(true).setCooperativeThreadCount(p);
        return Hazelcast.newHazelcastInstance(config);
    }

    /** User and system time of all threads of this process, in seconds. */
    static double cpu() throws Exception {
        String stat = Files.readString(Path.of("/proc/self/stat"));
        String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
        return (Long.parseLong(fields[11]) + Long.parseLong(fields[12])) / 100.0;
    }

    static long made() {
        long sum = 0;
        for (int i = 0; i < 64; i++) {
            sum += MADE.get(i * 8);
        }
        return sum;
    }

    public static void main(String[] a) throws Exception {
        String query = a[0];
        int p = Integer.parseInt(a[1]);
        HazelcastInstance member = start(p);
        long warm = Long.parseLong(a[2]) * 1000, measure = Long.parseLong(a[3]) * 1000;
        for (boolean snapshots : new boolean[] {false, true}) {
            JobConfig config = new JobConfig().setName(query + snapshots);
            if (snapshots) {
                config.setProcessingGuarantee(ProcessingGuarantee.EXACTLY_ONCE).setSnapshotIntervalMillis(1000);
            }
            Job job = member.getJet().newJob(pipeline(query, p), config);
            while (job.getStatus() != JobStatus.RUNNING) {
                Thread.sleep(20);
            }
            Thread.sleep(snapshots ? warm / 2 : warm);
            long records = made();
            double cpu = cpu();
            Thread.sleep(measure);
            double used = cpu() - cpu;
            System.out.println((long) ((made() - records) / used));
            job.cancel();
            while (!job.getStatus().isTerminal()) {
                Thread.sleep(20);
            }
            for (int i = 0; i < 64; i++) {
                MADE.set(i * 8, 0);
            }
        }
        member.shutdown();
    }
}
