package millrace.api;

/** One value for each key. */
public interface ValueState<T> {
    /** Returns a copy of the value, or null. Changes to it are kept only by {@link #update}. */
    T value();

    /** Null clears the state. */
    void update(T value);

    void clear();
}
