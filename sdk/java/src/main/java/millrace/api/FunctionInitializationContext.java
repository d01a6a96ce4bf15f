package millrace.api;

/** Gives a {@link CheckpointedFunction} its states. */
public interface FunctionInitializationContext {
    /** Returns whether the operator has run before, so that its states may have elements. */
    boolean isRestored();

    OperatorStateStore getOperatorStateStore();

    KeyedStateStore getKeyedStateStore();
}
