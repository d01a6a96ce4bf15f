package millrace.api;

/** Gives a function its states, and tells it where it runs. */
public interface RuntimeContext extends KeyedStateStore {
    default TaskInfo getTaskInfo() {
        throw new UnsupportedOperationException(
                "this context has no subtask: override getTaskInfo()");
    }
}
