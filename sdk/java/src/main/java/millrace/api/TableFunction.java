package millrace.api;

import java.util.ArrayList;
import java.util.List;

/** A function for SQL whose method {@code eval} collects any number of rows. */
public abstract class TableFunction<T> extends UserDefinedFunction {
    /** Calls {@code eval}, which WebAssembly cannot find by reflection. */
    @FunctionalInterface
    public interface Eval<F> {
        void call(F function, Row arguments) throws Exception;
    }

    private List<Object> rows;

    /**
     * Emits a row: a {@link Row}, a tuple, a record, or the value of the only column. It is copied.
     */
    protected final void collect(T row) {
        if (rows == null) {
            throw new IllegalStateException(
                    "the table function is not being called: collect rows in eval()");
        }
        rows.add(SqlValues.written(row));
    }

    final List<Object> rowsOf(Batch.Step<Row> eval, Row arguments) throws Exception {
        rows = new ArrayList<>();
        try {
            eval.accept(arguments);
            return rows;
        } finally {
            rows = null;
        }
    }
}
