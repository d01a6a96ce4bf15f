package millrace.api;

/** A map that every subtask has, and that broadcast records change. */
public interface BroadcastState<K, V> extends MapState<K, V>, ReadOnlyBroadcastState<K, V> {}
