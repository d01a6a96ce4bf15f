package oracle;

import org.apache.flink.api.common.JobExecutionResult;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.graph.StreamGraph;

import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * Runs all programs on one cluster of Apache Flink. Takes a folder and seeds, and writes SEED.rows.
 */
public final class Oracle extends StreamExecutionEnvironment {
    private final MiniCluster cluster;

    private Oracle(MiniCluster cluster) {
        this.cluster = cluster;
        setParallelism(1);
        setBufferTimeout(5);
    }

    @Override
    public JobExecutionResult execute(StreamGraph graph) throws Exception {
        return cluster.executeJobBlocking(graph.getJobGraph());
    }

    public static void main(String[] args) throws Exception {
        Configuration local = new Configuration();
        for (String option :
                List.of(
                        "rest.bind-address",
                        "rest.address",
                        "jobmanager.bind-host",
                        "taskmanager.bind-host",
                        "taskmanager.host")) {
            local.setString(option, "127.0.0.1");
        }
        MiniClusterConfiguration settings =
                new MiniClusterConfiguration.Builder()
                        .setConfiguration(local)
                        .setNumSlotsPerTaskManager(4)
                        .withRandomPorts()
                        .build();
        try (MiniCluster cluster = new MiniCluster(settings)) {
            cluster.start();
            initializeContextEnvironment(configuration -> new Oracle(cluster));
            for (String seed : List.of(args).subList(1, args.length)) {
                Io.input = Event.all(Long.parseLong(seed));
                Files.write(Path.of(args[0], seed + ".rows"), answers());
            }
        }
    }

    private static List<String> answers() throws Exception {
        List<String> lines = new ArrayList<>();
        for (Map.Entry<String, Method> program : Programs.all().entrySet()) {
            Programs.Waits waits = program.getValue().getAnnotation(Programs.Waits.class);
            Io.awaited = waits == null ? 0 : waits.value() * Event.USERS;
            Io.ROWS.clear();
            try {
                Programs.main(new String[] {"--program", program.getKey()});
            } catch (Exception error) {
                throw new IllegalStateException(program.getKey() + " has failed in Flink", error);
            }
            lines.add("# " + program.getKey());
            lines.addAll(Programs.comparable(List.copyOf(Io.ROWS)));
        }
        return lines;
    }
}
