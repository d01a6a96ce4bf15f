package millrace.api;

import java.util.Map;

/** The subtask in which a function runs. */
public final class TaskInfo {
    private final int subtask;
    private final int parallelism;
    private final int parallelismMax;

    TaskInfo(int subtask, int parallelism, int parallelismMax) {
        this.subtask = subtask;
        this.parallelism = parallelism;
        this.parallelismMax = parallelismMax;
    }

    /** Takes the input of a step's {@code open}. */
    static TaskInfo of(Map<?, ?> fields) {
        return new TaskInfo(
                ((Long) fields.get("subtask")).intValue(),
                ((Long) fields.get("parallelism")).intValue(),
                ((Long) fields.get("maxParallelism")).intValue());
    }

    /** Returns the index of the subtask, from 0. */
    public int getIndexOfThisSubtask() {
        return subtask;
    }

    public int getNumberOfParallelSubtasks() {
        return parallelism;
    }

    public int getMaxNumberOfParallelSubtasks() {
        return parallelismMax;
    }
}
