package millrace.api;

import millrace.values.Copies;
import millrace.values.ValueWriter;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/**
 * Folds a window's records. Its state is a list of one accumulator, which may thus be null; no
 * state is null.
 */
record Fold<T, A, V>(
        JoinFunction<Batch, T, A> first,
        JoinFunction<A, T, A> next,
        ReduceFunction<A> merger,
        MapFunction<A, V> end) {
    private static final ValueWriter.Mode MODE = ValueWriter.Mode.ACCUMULATOR;

    private List<A> folded(Batch batch, List<A> before, List<T> records) throws Exception {
        List<A> state = before == null ? new ArrayList<>() : before;
        for (T record : records) {
            batch.record = record;
            if (state.isEmpty()) {
                state.add(first.join(batch, record));
            } else {
                state.set(0, next.join(state.get(0), record));
            }
        }
        return state;
    }

    private List<A> folded(Batch batch, Object stateAndRecords) throws Exception {
        return folded(batch, Batch.item(stateAndRecords, 0), Batch.item(stateAndRecords, 1));
    }

    void add(Batch batch) throws Exception {
        batch.state(folded(batch, batch.in.value()), MODE);
    }

    void merge(Batch batch) throws Exception {
        Object both = batch.in.value();
        // The function may use one object for the results of both.
        List<A> state = Copies.of(folded(batch, Batch.item(both, 0)), MODE);
        state.addAll(folded(batch, Batch.item(both, 1)));
        if (state.size() == 2) {
            A second = state.remove(1);
            state.set(0, merger.reduce(state.get(0), second));
        }
        batch.state(state, MODE);
    }

    List<V> result(Batch batch, List<?> row) throws Exception {
        List<A> state = folded(batch, Batch.item(row, 2), Batch.item(row, 3));
        // Only a large window stores its accumulator, but a small one has to behave the same.
        return state.isEmpty()
                ? List.of()
                : Collections.singletonList(end.map(Copies.of(state.get(0), MODE)));
    }
}
