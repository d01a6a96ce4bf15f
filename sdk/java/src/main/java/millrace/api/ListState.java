package millrace.api;

import java.util.List;

/** A list for each key. Adding to it costs the same however long it is. */
public interface ListState<T> {
    /** Returns a copy of the list. */
    List<T> get();

    void add(T value);

    default void addAll(List<T> values) {
        values.forEach(this::add);
    }

    default void update(List<T> values) {
        clear();
        addAll(values);
    }

    void clear();
}
