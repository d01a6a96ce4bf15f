package sdktest;

import millrace.api.Application;
import millrace.api.StreamExecutionEnvironment;
import millrace.values.ValueReader;

import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/** An application whose functions a test calls as the core would, without states. */
final class Described {
    final Map<?, ?> plan;
    private final Application application;

    Described(Consumer<StreamExecutionEnvironment> job) throws Application.Failure {
        Application.Main main =
                args -> {
                    StreamExecutionEnvironment env =
                            StreamExecutionEnvironment.getExecutionEnvironment();
                    job.accept(env);
                    env.execute();
                };
        application =
                new Application(
                        main,
                        request -> {
                            throw new IllegalStateException("unexpected " + request);
                        });
        String context = "{\"args\":{},\"parallelism\":1,\"takesLines\":true}";
        plan = (Map<?, ?>) ValueReader.read(application.build(context));
    }

    /** Follows names and positions. Negative positions count from the end. */
    static Object at(Object json, Object... path) {
        Object part = json;
        for (Object step : path) {
            part =
                    part instanceof List<?> list
                            ? list.get(Math.floorMod((Integer) step, list.size()))
                            : ((Map<?, ?>) part).get(step);
        }
        return part;
    }

    /** Calls the function whose number is at a path in the plan. */
    String call(String input, Object... path) throws Application.Failure {
        return application.call(((Long) at(plan, path)).intValue(), input);
    }
}
