package millrace.api;

/** The stream that an operator emits, with the operator's settings. */
public final class SingleOutputStreamOperator<T> extends DataStream<T> {
    /**
     * The step with the operator's state. Those after it, up to {@link #step}, only convert its
     * records.
     */
    private final int first;

    /** The step that has the side outputs. */
    private final int sides;

    SingleOutputStreamOperator(Plan plan, int first, int last, int sides) {
        super(plan, last);
        this.first = first;
        this.sides = sides;
    }

    /** Names the type of the records, so that an upgrade can check those that are stored. */
    public SingleOutputStreamOperator<T> returns(TypeInformation<T> type) {
        this.type = type;
        return this;
    }

    public SingleOutputStreamOperator<T> returns(Class<T> type) {
        return returns(TypeInformation.of(type));
    }

    public SingleOutputStreamOperator<T> returns(TypeHint<T> hint) {
        return returns(TypeInformation.of(hint));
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
        return plan.operator("side", Plan.fields("of", sides, "tag", tag.getId()));
    }
}
