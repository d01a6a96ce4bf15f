package millrace.api;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.UnaryOperator;

/** The steps and functions that {@code main} defines ({@code sdk/core/src/plan.rs}). */
final class Plan {
    /** Tests may run applications in several threads. */
    static final ThreadLocal<Plan> CURRENT = new ThreadLocal<>();

    /** A function, and the line of the application that added it. */
    record Registered(Batch.Step<Batch> body, String origin) {}

    final List<Map<String, Object>> steps = new ArrayList<>();
    final List<Registered> functions = new ArrayList<>();
    final UnaryOperator<String> services;
    final int parallelism;

    /** The arguments that a {@link ParameterTool} has read; null if there is none. */
    Set<String> argumentsRead;

    String name;
    boolean isExecuted;

    Plan(UnaryOperator<String> services, int parallelism) {
        this.services = services;
        this.parallelism = parallelism;
    }

    /** Takes names and values in turn, and leaves out the values that are null. */
    static Map<String, Object> fields(Object... namesAndValues) {
        Map<String, Object> fields = new LinkedHashMap<>();
        for (int i = 0; i < namesAndValues.length; i += 2) {
            if (namesAndValues[i + 1] != null) {
                fields.put((String) namesAndValues[i], namesAndValues[i + 1]);
            }
        }
        return fields;
    }

    static long positive(long number, String what) {
        if (number <= 0) {
            throw new IllegalArgumentException(what + " has to be positive, but is " + number);
        }
        return number;
    }

    static long notNegative(Duration time) {
        if (time.isNegative()) {
            throw new IllegalArgumentException("the time must not be negative, but is " + time);
        }
        return time.toMillis();
    }

    /** Adds a function and returns its number. */
    int register(Batch.Step<Batch> body) {
        List<String> frames = Failures.userFrames(new Throwable());
        functions.add(new Registered(body, frames.isEmpty() ? null : frames.get(0)));
        return functions.size() - 1;
    }

    /** Adds a step and returns its index. */
    int add(String kind, Map<String, Object> fields) {
        if (isExecuted) {
            throw new IllegalStateException(
                    "the job is complete: add its operators before execute()");
        }
        steps.add(fields("does", fields(kind, fields)));
        return steps.size() - 1;
    }

    <T> SingleOutputStreamOperator<T> operator(String kind, Map<String, Object> fields) {
        int step = add(kind, fields);
        return new SingleOutputStreamOperator<>(this, step, step);
    }

    /** Adds an operator whose function gets events. {@code fields} has its inputs. */
    <T> SingleOutputStreamOperator<T> process(
            String kind,
            Map<String, Object> fields,
            Object function,
            List<MapStateDescriptor<?, ?>> broadcast,
            Batch.Step<Scope> handler) {
        Scope scope = new Scope(this, kind.equals("processKeyed"));
        fields.put("function", register(batch -> scope.run(batch, handler)));
        fields.put("states", scope.states.open(function, broadcast));
        return operator(kind, fields);
    }

    /** Opens a function that cannot have states. */
    Scope openWithoutStates(Object function) {
        Scope scope = new Scope(this, false);
        scope.states.open(function, List.of());
        return scope;
    }
}
