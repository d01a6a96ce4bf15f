package millrace.api;

import java.util.List;

/** A stream whose records all subtasks of a function get. Pass it to {@code connect}. */
public final class BroadcastStream<T> {
    final int step;
    final List<MapStateDescriptor<?, ?>> states;

    BroadcastStream(int step, List<MapStateDescriptor<?, ?>> states) {
        this.step = step;
        this.states = states;
    }
}
