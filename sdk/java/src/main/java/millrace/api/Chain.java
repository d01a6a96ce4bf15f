package millrace.api;

import millrace.values.Copies;
import millrace.values.Text;
import millrace.values.ValueWriter;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Passes the records of one call through several functions, and writes the reply ({@code
 * sdk/core/PROTOCOL.md}).
 *
 * <p>No function can tell that it is part of a chain. Each gets its own copy of a mutable record,
 * and has returned before the next function sees what it emitted. The exception is an object that
 * cannot be serialized, and so cannot be copied: edition 2027 passes it on at once, as it is.
 */
final class Chain implements AutoCloseable {
    /** Receives the output of the operator that starts the chain. */
    final Stage head;

    final boolean isChecked;

    private final Batch batch;
    private final Copies copies;
    private final Text from = Text.borrow();
    private final Text times = Text.borrow();
    private final Text keys = Text.borrow();
    private final Text sides = Text.borrow();
    private final ValueWriter keyWriter = new ValueWriter(keys, ValueWriter.Mode.KEY);
    private boolean writesRecords;
    private boolean writesTimes;
    private boolean isClosed;

    /** The failure of a step that ran within {@code collect}, which its caller cannot hide. */
    Throwable failure;

    /** The index of the record, event or window that is being handled. */
    private int input;

    /** The timestamp of that input, or Long.MIN_VALUE. */
    long inputTime = Long.MIN_VALUE;

    private long assignedTime;
    private long latestTime = Long.MIN_VALUE;

    /** Begins the reply. {@code hasOperator} is false if the records come from the call itself. */
    Chain(Batch batch, Map<?, ?> header, boolean hasOperator) {
        this.batch = batch;
        batch.chain = this;
        writesRecords = hasOperator;
        isChecked = Boolean.TRUE.equals(header.get("checks"));
        copies = Copies.forRecords(batch.chainsAnyObject);

        List<?> steps = (List<?>) header.get("steps");
        Stage next = null;
        for (int index = steps.size() - 1; index >= 0; index--) {
            Long number = Batch.item(steps.get(index), 1);
            next =
                    new Stage(
                            index,
                            Batch.item(steps.get(index), 0),
                            batch.functions.get(number.intValue()),
                            next);
            writesRecords |= next.isMap || next.isFlatMap;
        }
        head = new Stage(-1, "", null, next);
        batch.out.append('{');
    }

    /** Answers a call of the plan's {@code chain} function. */
    static void run(Batch batch) throws Exception {
        Map<?, ?> header = batch.fieldsBefore("records");
        List<?> inputTimes = (List<?>) header.get("times");
        boolean hasTimes = !inputTimes.isEmpty();

        try (Chain chain = new Chain(batch, header, false)) {
            Stage first = chain.head.next;
            for (; batch.in.hasItem(']'); chain.input++) {
                chain.inputTime =
                        hasTimes && inputTimes.get(chain.input) instanceof Long time
                                ? time
                                : Long.MIN_VALUE;
                batch.stage = first;
                batch.record = null;
                chain.pass(first, first.link.read(batch));
            }
            chain.finish();
        }
        batch.out.append('}');
    }

    /** Passes on what the operator has emitted for one event or window. */
    void nextInput() throws Exception {
        head.drain();
        batch.stage = null;
        batch.record = null;
        input++;
    }

    /** Passes a record, to which no function has a reference, through the remaining steps. */
    private void pass(Stage first, Object start) throws Exception {
        Object record = start;
        for (Stage stage = first; stage != null; stage = stage.next) {
            batch.stage = stage;
            batch.record = record;

            if (stage.isKey) {
                write(record);
                Object key = stage.link.apply(record, stage);
                keys.separate();
                keyWriter.write(Objects.requireNonNull(key, "a key must not be null"));
                return;
            } else if (stage.isFlatMap) {
                stage.link.apply(record, stage);
                stage.drain();
                return;
            } else if (stage.isMap) {
                Object result = stage.link.apply(record, stage);
                record = stage.next == null ? result : copies.copy(result);
            } else if (!inspect(stage, record)) {
                return;
            }
        }
        write(record);
    }

    /** Runs a filter or a timestamp assigner, and returns whether the record stays. */
    private boolean inspect(Stage stage, Object record) throws Exception {
        boolean isUsedLater = writesRecords || stage.next != null;
        Object result = stage.link.apply(isUsedLater ? copies.copy(record) : record, stage);
        if (result instanceof Long time) {
            writesTimes = true;
            assignedTime = time;
            latestTime = Math.max(latestTime, assignedTime);
            return true;
        }
        return (Boolean) result;
    }

    private void write(Object record) {
        if (writesRecords) {
            batch.line(record);
        }
        from.separate().append(input);
        if (writesTimes) {
            times.separate().append(assignedTime);
        }
    }

    /** Writes a record for a side output. One that is refused leaves no trace. */
    void side(OutputTag<?> tag, Object record) {
        checkOpen();
        int start = sides.length();
        try {
            sides.separate().append('[').append(input).append(',').quote(tag.getId()).append(',');
            new ValueWriter(sides, ValueWriter.Mode.VALUE).write(record);
            sides.append(']');
        } catch (RuntimeException error) {
            sides.truncate(start);
            throw error;
        }
    }

    /** Writes the remaining columns. The caller may add fields, and has to close the object. */
    void finish() {
        isClosed = true;
        column("from", from);
        column("times", times);
        column("keys", keys);
        column("sides", sides);
        if (writesTimes) {
            batch.field("latest").append(latestTime);
        }
    }

    private void column(String name, Text items) {
        if (items.length() > 0) {
            batch.field(name).append('[').append(items).append(']');
        }
    }

    private void checkOpen() {
        if (isClosed) {
            throw new IllegalStateException(
                    "a collector was used after its function had returned: use the one that the"
                            + " current call has received");
        }
    }

    @Override
    public void close() {
        isClosed = true;
        sides.close();
        keys.close();
        times.close();
        from.close();
    }

    /** One step of the chain, and the collector of its function. */
    final class Stage implements Collector<Object> {
        final int index;
        final Plan.Registered function;
        private final Link<Object> link;
        private final boolean isMap;
        private final boolean isFlatMap;
        private final boolean isKey;
        private final Stage next;

        /** What the function has emitted for its current record. */
        private final ArrayList<Object> emitted = new ArrayList<>();

        Stage(int index, String kind, Plan.Registered function, Stage next) {
            this.index = index;
            this.function = function;
            this.next = next;
            link = function == null ? null : Batch.cast(function.link());
            isMap = kind.equals("map");
            isFlatMap = kind.equals("flatMap");
            isKey = kind.equals("key");
        }

        /** Returns the timestamp that the record had before the chain, or Long.MIN_VALUE. */
        long earlierTime() {
            return inputTime;
        }

        @Override
        public void collect(Object record) {
            checkOpen();
            if (next == null) {
                write(record);
            } else if (next.isKey) {
                emitted.add(Copies.of(record));
            } else {
                emitted.add(copies.copy(record));
                if (copies.hasKept()) {
                    drainEarly();
                }
            }
        }

        /** Runs the later steps before the function can change what it has emitted. */
        private void drainEarly() {
            Stage stage = batch.stage;
            Object record = batch.record;
            try {
                drain();
            } catch (Exception | Error error) {
                if (failure == null) {
                    failure = error;
                }
                throw new IllegalStateException("a later function has failed", error);
            }
            batch.stage = stage;
            batch.record = record;
        }

        private void drain() throws Exception {
            if (failure != null) {
                throw new IllegalStateException("a later function has failed", failure);
            }
            for (int i = 0, count = emitted.size(); i < count; i++) {
                pass(next, emitted.get(i));
            }
            emitted.clear();
        }
    }
}
