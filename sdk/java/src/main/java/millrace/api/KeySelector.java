package millrace.api;

/** Returns the key of a record. Keys are equal if their classes and fields are. */
@FunctionalInterface
public interface KeySelector<T, K> {
    K getKey(T value) throws Exception;
}
