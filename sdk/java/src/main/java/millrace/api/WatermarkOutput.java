package millrace.api;

/** Takes the watermarks of a generator. They are sent after the batch of records. */
@FunctionalInterface
public interface WatermarkOutput {
    void emitWatermark(Watermark watermark);
}
