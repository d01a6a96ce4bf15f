package millrace.api;

import millrace.values.ValueReader;

import java.util.function.Function;

/**
 * Where a job begins. Parallelism, checkpoints and restarts are options of {@code millrace run}.
 */
public final class StreamExecutionEnvironment {
    private final Plan plan;

    private StreamExecutionEnvironment(Plan plan) {
        this.plan = plan;
    }

    public static StreamExecutionEnvironment getExecutionEnvironment() {
        Plan plan = Plan.CURRENT.get();
        if (plan == null) {
            throw new IllegalStateException(
                    "Millrace has to run this main method: use `millrace dev`, or TestRun in a"
                            + " test");
        }
        return new StreamExecutionEnvironment(plan);
    }

    /** Reads a source. Tests supply its records by its name. */
    public <T> SingleOutputStreamOperator<T> fromSource(
            Source<T> source, WatermarkStrategy<T> watermarks, String name) {
        int first =
                plan.add(
                        "source",
                        Plan.fields(
                                "connector",
                                source.connector,
                                "function",
                                source.register(plan),
                                "options",
                                source.options,
                                "records",
                                source.format.records));
        DataStream<T> stream = new DataStream<>(plan, first);
        Function<Object, T> convert = source.format.convert;
        if (convert != null) {
            int function =
                    plan.register(
                            batch ->
                                    batch.each(
                                            ValueReader.readUnrounded(batch.input),
                                            record -> batch.value(convert.apply(record))));
            stream = plan.operator("map", Plan.fields("of", first, "function", function));
        }
        if (watermarks.delayMs != null) {
            stream = stream.assignTimestampsAndWatermarks(watermarks);
        }
        return new SingleOutputStreamOperator<T>(plan, first, stream.step).name(name);
    }

    /** Returns the job's default parallelism. */
    public int getParallelism() {
        return plan.parallelism;
    }

    /** Completes the job. It starts once {@code main} has returned. */
    public void execute() {
        execute(null);
    }

    /** Completes the job and names it. */
    public void execute(String name) {
        if (plan.isExecuted) {
            throw new IllegalStateException("an application has one job: call execute() once");
        }
        plan.name = name;
        plan.isExecuted = true;
    }
}
