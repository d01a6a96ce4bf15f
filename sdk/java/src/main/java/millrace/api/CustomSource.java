package millrace.api;

import java.time.Duration;
import java.util.List;

/**
 * A source whose code is the application's own, for {@link StreamExecutionEnvironment#fromSource}.
 */
public final class CustomSource<T> extends Source<T> {
    final ConnectorFactory<SourceReader<T>> factory;

    private CustomSource(Format<T> format, ConnectorFactory<SourceReader<T>> factory) {
        super(ConnectorCalls.CONNECTOR, ConnectorCalls.supported(format), Plan.fields());
        this.factory = factory;
    }

    /**
     * Records leave the reader in the format: {@code text()}, {@code bytes()} or {@code json()}.
     */
    public static <T> CustomSource<T> of(
            Format<T> format, ConnectorFactory<SourceReader<T>> factory) {
        return new CustomSource<>(format, factory);
    }

    /** Lists the secrets that the reader may read. */
    public CustomSource<T> secrets(String... names) {
        option("secrets", List.of(names));
        return this;
    }

    /** Declares that every split finishes, so that the source has an end. */
    public CustomSource<T> bounded() {
        option("bounded", true);
        return this;
    }

    /** Asks for new splits at this interval. Otherwise they are listed once. */
    public CustomSource<T> discoveryInterval(Duration interval) {
        option("discovery-interval", Plan.positive(interval.toMillis(), "an interval in ms"));
        return this;
    }

    @Override
    Integer register(Plan plan) {
        return plan.register(new SourceCalls<>(factory, plan.services));
    }
}
