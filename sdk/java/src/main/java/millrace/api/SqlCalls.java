package millrace.api;

import millrace.values.ValueWriter;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** Answers SQL's calls of one function ({@code sdk/core/PROTOCOL.md}). */
final class SqlCalls implements Batch.Step<Batch> {
    private final String name;
    private final UserDefinedFunction function;
    private final MapFunction<Row, Object> eval;
    private boolean isOpen;

    private SqlCalls(String name, UserDefinedFunction function, MapFunction<Row, Object> eval) {
        this.name = name;
        this.function = function;
        this.eval = eval;
    }

    /** {@code eval} returns its result as {@link SqlValues#written} does. */
    static void offer(
            Plan plan, String name, UserDefinedFunction function, MapFunction<Row, Object> eval) {
        plan.checkIncomplete();
        int number = plan.register(new SqlCalls(name, function, eval));
        plan.operators.add(Plan.fields("name", name, "sqlFunction", number));
    }

    @Override
    public void accept(Batch batch) {
        try {
            if (!isOpen) {
                function.open(new FunctionContext() {});
                isOpen = true;
            }
            answer(batch);
        } catch (ClassCastException error) {
            throw new IllegalArgumentException(
                    "the SQL function "
                            + name
                            + " received a value of an unexpected class: compare its"
                            + " parameters with CREATE FUNCTION",
                    error);
        } catch (Exception error) {
            throw new IllegalStateException("the SQL function " + name + " has failed", error);
        }
    }

    /** Writes a line for each call. */
    private void answer(Batch batch) throws Exception {
        Map<?, ?> input = (Map<?, ?>) Untagged.read(batch.input());
        List<?> values = (List<?>) input.get("arguments");
        List<?> types = (List<?>) input.get("types");
        int count = ((Long) input.get("count")).intValue();
        int width = types.size();

        ValueWriter results = new ValueWriter(batch.out, ValueWriter.Mode.PLAIN);
        for (int call = 0; call < count; call++) {
            List<Object> given = new ArrayList<>(width);
            for (int i = 0; i < width; i++) {
                given.add(values.get(call * width + i));
            }
            batch.record = given;

            Object[] arguments = new Object[width];
            for (int i = 0; i < width; i++) {
                arguments[i] = SqlValues.read(given.get(i), types.get(i));
            }

            if (call > 0) {
                batch.out.append('\n');
            }
            results.write(eval.map(new Row(arguments, null)));
        }
    }
}
