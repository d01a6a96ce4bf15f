package millrace.api;

/** The settings of a sink. */
public final class DataStreamSink {
    private final SingleOutputStreamOperator<?> operator;

    DataStreamSink(SingleOutputStreamOperator<?> operator) {
        this.operator = operator;
    }

    /** Sets the ID by which later versions of the application find the sink's state. */
    public DataStreamSink uid(String uid) {
        operator.uid(uid);
        return this;
    }

    /** Tests get the sink's rows by this name. */
    public DataStreamSink name(String name) {
        operator.name(name);
        return this;
    }

    public DataStreamSink setParallelism(int parallelism) {
        operator.setParallelism(parallelism);
        return this;
    }
}
