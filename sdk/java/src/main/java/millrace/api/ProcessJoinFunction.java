package millrace.api;

import java.util.Objects;

/** Turns each pair of an interval join into any number of records. */
public abstract class ProcessJoinFunction<A, B, O> extends RichFunction {
    public abstract void processElement(A left, B right, Context context, Collector<O> out)
            throws Exception;

    /** The context of a pair. */
    public final class Context {
        private final long leftTimestamp;
        private final long rightTimestamp;
        private final Batch batch;

        Context(long leftTimestamp, long rightTimestamp, Batch batch) {
            this.leftTimestamp = leftTimestamp;
            this.rightTimestamp = rightTimestamp;
            this.batch = batch;
        }

        public long getLeftTimestamp() {
            return leftTimestamp;
        }

        public long getRightTimestamp() {
            return rightTimestamp;
        }

        /** Returns the later of the two, which the emitted records get. */
        public long getTimestamp() {
            return Math.max(leftTimestamp, rightTimestamp);
        }

        /** Emits a record to a side output. */
        public <X> void output(OutputTag<X> tag, X value) {
            batch.emit(value, Objects.requireNonNull(tag));
        }
    }
}
