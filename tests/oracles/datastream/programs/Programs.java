package oracle;

import millrace.api.*;

import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/** Finds and runs the programs: the public static methods of the classes below. */
public final class Programs {
    /** The program's rows depend on the watermark that follows each single record. */
    @Retention(RetentionPolicy.RUNTIME)
    public @interface RecordByRecord {}

    /** The input stays open until the clock has caused this number of rows for each user. */
    @Retention(RetentionPolicy.RUNTIME)
    public @interface Waits {
        int value();
    }

    private static final List<Class<?>> CLASSES =
            List.of(
                    Records.class,
                    Partitions.class,
                    Reductions.class,
                    KeyedStates.class,
                    Subtasks.class,
                    TimeWindows.class,
                    Triggers.class,
                    Clocks.class,
                    TwoStreams.class);

    private Programs() {}

    public static Map<String, Method> all() {
        Map<String, Method> programs = new TreeMap<>();
        for (Class<?> type : CLASSES) {
            for (Method method : type.getMethods()) {
                if (Modifier.isStatic(method.getModifiers())) {
                    programs.put(type.getSimpleName() + "." + method.getName(), method);
                }
            }
        }
        return programs;
    }

    @SuppressWarnings("unchecked")
    public static void main(String[] args) throws Exception {
        String name = ParameterTool.fromArgs(args).getRequired("program");
        StreamExecutionEnvironment env = StreamExecutionEnvironment.getExecutionEnvironment();
        DataStream<String> rows = (DataStream<String>) all().get(name).invoke(null, env);
        rows.sinkTo(Io.sink()).name("rows").uid("rows").setParallelism(1);
        if (name.length() % 2 == 0) {
            env.execute(name);
        } else {
            env.execute();
        }
    }

    /**
     * Sorts rows. The engines hash keys differently, so the rows {@code @SUBTASK KEY} become one
     * for each key, which counts them and their subtasks.
     */
    public static List<String> comparable(List<String> rows) {
        List<String> result = new ArrayList<>();
        Map<String, List<String>> subtasks = new TreeMap<>();
        for (String row : rows) {
            if (row.startsWith("@")) {
                String[] parts = row.split(" ", 2);
                subtasks.computeIfAbsent(parts[1], key -> new ArrayList<>()).add(parts[0]);
            } else {
                result.add(row);
            }
        }
        subtasks.forEach(
                (key, seen) ->
                        result.add(
                                key
                                        + ": records "
                                        + seen.size()
                                        + ", subtasks "
                                        + Set.copyOf(seen).size()));
        result.sort(null);
        return result;
    }
}
