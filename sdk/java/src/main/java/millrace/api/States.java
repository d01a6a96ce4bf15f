package millrace.api;

import millrace.values.ValueWriter;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** The named states of one operator. */
final class States implements RuntimeContext {
    private final Map<String, StoredState> declared = new LinkedHashMap<>();
    private final Scope scope;
    private final boolean isKeyed;
    private boolean isComplete;

    States(Scope scope, boolean isKeyed) {
        this.scope = scope;
        this.isKeyed = isKeyed;
    }

    /** Opens a function if it is rich, and returns the states for the plan. */
    List<Object> open(Object function, List<MapStateDescriptor<?, ?>> broadcast) {
        for (MapStateDescriptor<?, ?> descriptor : broadcast) {
            declared.put(descriptor.getName(), new StoredMap<>("broadcast", descriptor, scope));
        }
        if (function instanceof RichFunction rich) {
            if (rich.runtimeContext instanceof States other && !other.declared.isEmpty()) {
                throw new IllegalArgumentException(
                        "a function with state serves one operator: create another instance");
            }
            rich.runtimeContext = this;
            try {
                rich.open(new OpenContext() {});
            } catch (Exception error) {
                throw error instanceof RuntimeException unchecked
                        ? unchecked
                        : new IllegalStateException("open() has failed", error);
            }
        }
        isComplete = true;
        List<Object> states = new ArrayList<>();
        declared.forEach(
                (name, state) ->
                        states.add(
                                Plan.fields(
                                        "name", name, "kind", state.kind, "ttlMs", state.ttlMs)));
        return states;
    }

    void begin(List<?> handles) {
        int index = 0;
        for (StoredState state : declared.values()) {
            state.handle = ValueWriter.text(handles.get(index++), ValueWriter.Mode.PLAIN);
        }
    }

    void flush() {
        declared.values().forEach(StoredState::flush);
    }

    private <S> S declare(StoredState state, String name) {
        if (!isKeyed) {
            throw new IllegalStateException(
                    "the state \""
                            + name
                            + "\" needs a keyed stream: call keyBy() before the function");
        }
        if (!isComplete) {
            declared.putIfAbsent(name, state);
        }
        StoredState known = declared.get(name);
        if (known == null) {
            throw new IllegalStateException(
                    "the state \"" + name + "\" is not declared: get it in open()");
        }
        if (!known.kind.equals(state.kind)) {
            throw new IllegalStateException(
                    "\"" + name + "\" is already the name of a " + known.kind + " state");
        }
        return Batch.cast(known);
    }

    @Override
    public <T> ValueState<T> getState(ValueStateDescriptor<T> descriptor) {
        return declare(new StoredValue<>(descriptor, scope), descriptor.getName());
    }

    @Override
    public <T> ListState<T> getListState(ListStateDescriptor<T> descriptor) {
        return declare(new StoredList<>(descriptor, scope), descriptor.getName());
    }

    @Override
    public <K, V> MapState<K, V> getMapState(MapStateDescriptor<K, V> descriptor) {
        return declare(new StoredMap<>("map", descriptor, scope), descriptor.getName());
    }

    <K, V> BroadcastState<K, V> broadcast(MapStateDescriptor<K, V> descriptor) {
        StoredState state = declared.get(descriptor.getName());
        if (state == null || !state.kind.equals("broadcast")) {
            throw new IllegalStateException(
                    "there is no broadcast state \""
                            + descriptor.getName()
                            + "\": pass its descriptor to broadcast()");
        }
        return Batch.cast(state);
    }
}
