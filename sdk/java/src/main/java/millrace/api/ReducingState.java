package millrace.api;

/** One value, which a function combines with each value that is added. */
public interface ReducingState<T> {
    /** Returns the result so far, or null. */
    T get();

    void add(T value) throws Exception;

    void clear();
}
