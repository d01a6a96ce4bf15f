package millrace.api;

import java.util.Objects;

/**
 * The name of a state, by which later versions of the application find it, and its time to live.
 */
public abstract class StateDescriptor {
    private final String name;
    final TypeInformation<?> keyType;
    final TypeInformation<?> valueType;
    Long ttlMs;

    StateDescriptor(String name, TypeInformation<?> keyType, TypeInformation<?> valueType) {
        this.keyType = keyType;
        this.valueType = valueType;
        this.name = Objects.requireNonNull(name, "the name of a state");
    }

    public String getName() {
        return name;
    }

    public void enableTimeToLive(StateTtlConfig config) {
        ttlMs = config.ttlMs;
    }
}
