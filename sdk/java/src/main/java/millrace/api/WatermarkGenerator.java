package millrace.api;

/** Derives watermarks from records. */
public interface WatermarkGenerator<T> {
    void onEvent(T event, long eventTimestamp, WatermarkOutput output);

    /** Called after each batch of records. */
    void onPeriodicEmit(WatermarkOutput output);
}
