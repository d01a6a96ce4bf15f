package millrace.api;

/**
 * Gives a function of a keyed stream its states. Each has to be asked for in {@code open()} first.
 */
public interface KeyedStateStore {
    <T> ValueState<T> getState(ValueStateDescriptor<T> descriptor);

    <T> ListState<T> getListState(ListStateDescriptor<T> descriptor);

    <K, V> MapState<K, V> getMapState(MapStateDescriptor<K, V> descriptor);

    default <T> ReducingState<T> getReducingState(ReducingStateDescriptor<T> descriptor) {
        return descriptor.over(getState(descriptor.asValue()));
    }
}
