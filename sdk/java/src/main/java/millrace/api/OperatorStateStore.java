package millrace.api;

/** The lists of a subtask. */
public interface OperatorStateStore {
    /** When the parallelism changes, each element goes to one of the subtasks. */
    <T> ListState<T> getListState(ListStateDescriptor<T> descriptor);

    /** Refuses the job: {@code initializeState} would have to run in subtasks without records. */
    <T> ListState<T> getUnionListState(ListStateDescriptor<T> descriptor);
}
