package millrace.api;

import java.util.List;

/** A sink whose code is the application's own, for {@link DataStream#sinkTo}. */
public final class CustomSink<T> extends Sink<T> {
    final ConnectorFactory<SinkWriter<T>> factory;

    private CustomSink(Format<T> format, ConnectorFactory<SinkWriter<T>> factory) {
        super(ConnectorCalls.CONNECTOR, ConnectorCalls.supported(format), Plan.fields());
        this.factory = factory;
    }

    /**
     * Records reach the writer in the format: {@code text()}, {@code bytes()} or {@code json()}.
     */
    public static <T> CustomSink<T> of(Format<T> format, ConnectorFactory<SinkWriter<T>> factory) {
        return new CustomSink<>(format, factory);
    }

    /** Lists the secrets that the writer may read. */
    public CustomSink<T> secrets(String... names) {
        option("secrets", List.of(names));
        return this;
    }

    @Override
    Integer register(Plan plan) {
        return plan.register(new SinkCalls<>(format, factory, plan.services));
    }
}
