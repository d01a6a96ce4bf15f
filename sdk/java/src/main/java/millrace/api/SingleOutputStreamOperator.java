package millrace.api;

/** The stream that an operator emits, with the operator's settings. */
public final class SingleOutputStreamOperator<T> extends DataStream<T> {
    /**
     * The step with the operator's state. Those after it, up to {@link #step}, only convert its
     * records.
     */
    private final int first;

    SingleOutputStreamOperator(Plan plan, int first, int last) {
        super(plan, last);
        this.first = first;
    }

    /** Sets the ID by which later versions of the application find the operator's state. */
    public SingleOutputStreamOperator<T> uid(String uid) {
        plan.steps.get(first).put("uid", uid);
        return this;
    }

    public SingleOutputStreamOperator<T> name(String name) {
        plan.steps.get(first).put("name", name);
        return this;
    }

    public SingleOutputStreamOperator<T> setParallelism(int parallelism) {
        for (int at = first; at <= step; at++) {
            plan.steps.get(at).put("parallelism", Plan.positive(parallelism, "a parallelism"));
        }
        return this;
    }

    public <X> DataStream<X> getSideOutput(OutputTag<X> tag) {
        return plan.operator("side", Plan.fields("of", first, "tag", tag.getId()));
    }
}
