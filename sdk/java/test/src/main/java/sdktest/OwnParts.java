package sdktest;

import millrace.api.CheckpointedFunction;
import millrace.api.FunctionInitializationContext;
import millrace.api.FunctionSnapshotContext;
import millrace.api.ListState;
import millrace.api.ListStateDescriptor;
import millrace.api.OpenContext;
import millrace.api.RichFilterFunction;
import millrace.api.TaskInfo;
import millrace.api.TimeWindow;
import millrace.api.Trigger;
import millrace.api.TriggerResult;
import millrace.api.ValueState;
import millrace.api.ValueStateDescriptor;

import java.util.ArrayList;
import java.util.List;

/**
 * Parts that an application may write itself. They do not change the rows of {@link
 * OperatorsVector}, so that its run in WebAssembly, through a savepoint, tests them too.
 */
final class OwnParts {
    private OwnParts() {}

    /** Fires after every second record. */
    static final class EverySecond extends Trigger<Object, TimeWindow> {
        private static final ValueStateDescriptor<Boolean> IS_ODD =
                new ValueStateDescriptor<>("odd", Boolean.class);

        @Override
        public TriggerResult onElement(
                Object element, long time, TimeWindow window, TriggerContext context) {
            ValueState<Boolean> isOdd = context.getPartitionedState(IS_ODD);
            isOdd.update(isOdd.value() == null ? Boolean.TRUE : null);
            return isOdd.value() == null ? TriggerResult.FIRE : TriggerResult.CONTINUE;
        }

        @Override
        public TriggerResult onProcessingTime(
                long time, TimeWindow window, TriggerContext context) {
            return TriggerResult.CONTINUE;
        }

        @Override
        public TriggerResult onEventTime(long time, TimeWindow window, TriggerContext context) {
            return TriggerResult.CONTINUE;
        }

        @Override
        public void clear(TimeWindow window, TriggerContext context) {}
    }

    /** Passes words on if they have come to the subtask of their length, and counts them. */
    static final class Placed extends RichFilterFunction<String> implements CheckpointedFunction {
        private final List<TaskInfo> opened = new ArrayList<>();
        private ListState<Long> stored;
        private long count;

        static int subtaskOf(int length, int subtasks) {
            return length % subtasks;
        }

        @Override
        public void initializeState(FunctionInitializationContext context) {
            stored =
                    context.getOperatorStateStore()
                            .getListState(new ListStateDescriptor<>("count", Long.class));
            stored.get().forEach(part -> count += part);
        }

        @Override
        public void open(OpenContext context) {
            opened.add(getRuntimeContext().getTaskInfo());
        }

        @Override
        public void snapshotState(FunctionSnapshotContext context) {
            stored.update(List.of(count));
        }

        @Override
        public boolean filter(String word) {
            TaskInfo task = opened.get(0);
            count++;
            return opened.size() == 1
                    && task.getIndexOfThisSubtask()
                            == subtaskOf(word.length(), task.getNumberOfParallelSubtasks());
        }
    }
}
