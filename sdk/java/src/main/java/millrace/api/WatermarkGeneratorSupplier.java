package millrace.api;

/** Creates generators. */
@FunctionalInterface
public interface WatermarkGeneratorSupplier<T> {
    WatermarkGenerator<T> createWatermarkGenerator(Context context);

    /** It is empty. */
    interface Context {}
}
