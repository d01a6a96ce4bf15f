package millrace.api;

import java.util.Map;

/** A position in the partitions of a topic. */
public final class OffsetsInitializer {
    final Object option;

    private OffsetsInitializer(Object option) {
        this.option = option;
    }

    public static OffsetsInitializer earliest() {
        return new OffsetsInitializer("earliest");
    }

    public static OffsetsInitializer latest() {
        return new OffsetsInitializer("latest");
    }

    /** The offsets of the source's group; the earliest for a partition without one. */
    public static OffsetsInitializer committedOffsets() {
        return new OffsetsInitializer("committed");
    }

    public static OffsetsInitializer timestamp(long ms) {
        return new OffsetsInitializer(Map.of("timestamp", ms));
    }
}
