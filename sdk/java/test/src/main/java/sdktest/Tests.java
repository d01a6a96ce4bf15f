package sdktest;

import millrace.api.DataStream;
import millrace.api.FileSink;
import millrace.api.FileSource;
import millrace.api.ParameterTool;
import millrace.api.Source;
import millrace.api.StreamExecutionEnvironment;
import millrace.api.WatermarkStrategy;

import java.util.Iterator;

/**
 * The one application of the SDK's tests. {@code --case} selects its parts, so that it is compiled
 * only once.
 */
public final class Tests {
    private Tests() {}

    public static void main(String[] args) {
        ParameterTool params = ParameterTool.fromArgs(args);
        StreamExecutionEnvironment env = StreamExecutionEnvironment.getExecutionEnvironment();
        for (String part : params.getAllRequired("case")) {
            switch (part) {
                case "application" -> ApplicationVector.describe(env);
                case "operators" -> OperatorsVector.describe(env, params.has("lookups"));
                case "programs" -> Programs.describe(env);
                case "values" -> Samples.describe(env);
                case "library" -> write(lines(env, "probes").map(Library::probe), "probed");
                case "trials" -> write(lines(env, "trials").map(Trials::run), "tried");
                case "sharing" -> Sharing.describe(env);
                case "platform" -> Platform.describe(env);
                default -> Mistakes.describe(env, part);
            }
        }
        env.execute();
    }

    static <T> DataStream<T> read(StreamExecutionEnvironment env, Source<T> source, String name) {
        return env.fromSource(source, WatermarkStrategy.noWatermarks(), name).uid("source " + name);
    }

    static DataStream<String> lines(StreamExecutionEnvironment env, String name) {
        return read(env, FileSource.lines("in"), name);
    }

    static void write(DataStream<String> rows, String name) {
        rows.sinkTo(FileSink.lines("out")).name(name);
    }

    /** Returns the number of elements. */
    static long count(Iterable<?> elements) {
        long count = 0;
        for (Iterator<?> each = elements.iterator(); each.hasNext(); each.next()) {
            count++;
        }
        return count;
    }
}
