package millrace.api;

import millrace.values.Conversions;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** A record, and the rows that a table has for it. */
public record LookupResult<I, R>(I input, List<R> rows) {
    static <I, R> LookupResult<I, R> convert(Map<?, ?> json, Class<I> inputType, Class<R> rowType) {
        List<R> rows = new ArrayList<>();
        for (Object row : (List<?>) json.get("rows")) {
            rows.add(Conversions.convert(row, rowType));
        }
        return new LookupResult<>(Conversions.convert(json.get("input"), inputType), rows);
    }
}
