package millrace.api;

import millrace.values.Text;
import millrace.values.ValueReader;
import millrace.values.ValueWriter;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Serves the core's two calls ({@code sdk/core/wit/functions.wit}). Internal to the SDK. */
public final class Application {
    /** The main method of an application. */
    @FunctionalInterface
    public interface Main {
        void run(String[] args) throws Exception;
    }

    /** An error whose message is complete. */
    public static final class Failure extends Exception {
        private static final long serialVersionUID = 1;

        Failure(String message) {
            super(message);
        }
    }

    /** The optional part of {@code sdk/core/PROTOCOL.md} that this SDK implements. */
    private static final String TIMER_BATCHES = "timerBatches";

    /** Whether the edition is 2027 or later. */
    boolean isEdition2027;

    private final Main main;
    private final Services services;
    private String[] args;
    private int parallelism;
    private Plan plan;

    public Application(Main main, Services services) {
        this.main = main;
        this.services = services;
    }

    /** Runs the main method and returns the plan. */
    public String build(String json) throws Failure {
        Map<?, ?> context = (Map<?, ?>) ValueReader.read(json);
        if (!Boolean.TRUE.equals(context.get("takesLines"))) {
            throw new Failure(
                    "the project's Java SDK is newer than this millrace: upgrade millrace");
        }

        Map<String, List<String>> arguments = Batch.cast(context.get("args"));
        List<String> args = new ArrayList<>();
        arguments.forEach(
                (name, values) ->
                        values.forEach(
                                value ->
                                        args.addAll(
                                                value == null
                                                        ? List.of("--" + name)
                                                        : value.startsWith("--")
                                                                ? List.of("--" + name + "=" + value)
                                                                : List.of("--" + name, value))));
        this.args = args.toArray(new String[0]);
        parallelism = ((Long) context.get("parallelism")).intValue();
        isEdition2027 = context.get("edition") instanceof Long edition && edition >= 2027;
        plan = describe(null);
        Set<String> read = plan.argumentsRead == null ? arguments.keySet() : plan.argumentsRead;
        boolean offersBatches =
                context.get("offers") instanceof List<?> offers && offers.contains(TIMER_BATCHES);
        return ValueWriter.text(
                Plan.fields(
                        "name",
                        plan.name,
                        "args",
                        new ArrayList<>(read),
                        "steps",
                        plan.steps,
                        "operators",
                        plan.operators.isEmpty() ? null : plan.operators,
                        "chain",
                        Plan.CHAIN,
                        "takes",
                        offersBatches ? List.of(TIMER_BATCHES) : null,
                        "hasExactValues",
                        true),
                ValueWriter.Mode.PLAIN);
    }

    /** Runs the main method. With {@code start}, it opens only that function. */
    Plan describe(Operator.Start start) throws Failure {
        Plan described = new Plan(this, services, parallelism, start);
        Plan.CURRENT.set(described);
        try {
            main.run(args.clone());
        } catch (Throwable error) {
            throw new Failure(Failures.describe(error));
        } finally {
            Plan.CURRENT.remove();
        }
        if (!described.isExecuted
                && (described.operators.isEmpty() || !described.steps.isEmpty())) {
            throw new Failure("main has returned without a job: call env.execute() at its end");
        }
        if (start != null && described.functions.size() != plan.functions.size()) {
            throw new Failure(
                    "main built a different job graph this time: let it depend only on its"
                            + " arguments");
        }
        return described;
    }

    /** Calls a function of the plan. */
    public String call(int number, String input) throws Failure {
        try (Text text = Text.borrow();
                Text reply = Text.borrow()) {
            call(number, text.append(input), reply);
            return reply.toString();
        }
    }

    /**
     * Calls a function of the plan, and appends its reply to an empty text. Returns the estimated
     * memory of its decoded states, in bytes.
     */
    public long call(int number, Text input, Text reply) throws Failure {
        try (Text lines = Text.borrow()) {
            Batch batch = new Batch(input, reply, lines, plan.functions);
            batch.chainsAnyObject = isEdition2027;
            call(number, batch);
            return batch.cachedBytes;
        }
    }

    static String call(List<Plan.Registered> functions, int number, String input) throws Failure {
        try (Text text = Text.borrow();
                Text reply = Text.borrow();
                Text lines = Text.borrow()) {
            call(number, new Batch(text.append(input), reply, lines, functions));
            return reply.toString();
        }
    }

    private static void call(int number, Batch batch) throws Failure {
        Plan.Registered function = batch.functions.get(number);
        try {
            function.body().accept(batch);
            batch.out.append(batch.lines);
        } catch (Failure complete) {
            throw complete;
        } catch (Throwable error) {
            boolean hasEarlierFailure = batch.chain != null && batch.chain.failure != null;
            String message = Failures.describe(hasEarlierFailure ? batch.chain.failure : error);
            if (batch.stage != null) {
                function = batch.stage.function;
                message = "@" + batch.stage.index + " " + message;
            }
            if (function.origin() != null) {
                message += "\nThe operator: " + function.origin();
            }
            if (batch.record != null) {
                message += "\nThe record: " + Failures.shown(batch.record);
            }
            throw new Failure(message);
        }
    }
}
