// Answers "rows FILE" as Oracle does, and "time FILE" with the processor seconds of the file's INSERT: those of the whole
// process from the first event to the job's end, without the JIT compilers' threads.

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.apache.flink.table.api.TableEnvironment;
import org.apache.flink.table.api.TableResult;

public final class Runner {
    static final Map<String, String> MEMORY = Map.of(
            "taskmanager.memory.network.min", "64mb", "taskmanager.memory.network.max", "64mb", "taskmanager.memory.managed.size", "512mb");
    static final double TICKS_PER_SECOND = 100;
    static volatile double startSeconds;

    public static void main(String[] args) {
        Tables.onStart = () -> startSeconds = processorSeconds();
        Oracle.serve(request -> {
            Path file = Path.of(request.split(" ", 2)[1]);
            if (request.startsWith("rows ")) return Oracle.answer(file, MEMORY);
            // A job does not pay for the garbage of the one before it.
            System.gc();
            TableEnvironment tables = Oracle.environment(MEMORY);
            startSeconds = 0;
            TableResult job = tables.executeSql(Oracle.prepare(tables, file));
            // Only the table of Nexmark says when it starts.
            if (startSeconds == 0) startSeconds = processorSeconds();
            job.await();
            return String.valueOf(processorSeconds() - startSeconds);
        });
    }

    static double processorSeconds() {
        double seconds = ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos() / 1e9;
        for (File thread : new File("/proc/self/task").listFiles()) {
            try {
                String stat = Files.readString(thread.toPath().resolve("stat"));
                String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
                if (stat.contains(" CompilerThre")) seconds -= (Long.parseLong(fields[11]) + Long.parseLong(fields[12])) / TICKS_PER_SECOND;
            } catch (IOException ended) {
                // Compilers' threads do not end.
            }
        }
        return seconds;
    }
}
