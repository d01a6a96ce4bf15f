//! Watermarks that a function derives from records.

use millrace::{WatermarkGenerator, WatermarkOutput};

use crate::json::{self, Json, Time};
use crate::layer::Function;

/// Asks the function at the end of each batch, when its watermark is sent.
pub(crate) struct OfRecords {
    pub function: Function,
    /// The records of the batch with their timestamps, separated by commas.
    pub events: Json,
}

impl WatermarkGenerator<Json> for OfRecords {
    fn on_event(&mut self, event: &Json, timestamp_ms: i64, _: &mut WatermarkOutput) {
        json::append(&mut self.events, &format!("[{event},{timestamp_ms}]"));
    }

    fn on_periodic_emit(&mut self, output: &mut WatermarkOutput) {
        if !self.events.is_empty() {
            let input = format!("[{}]", std::mem::take(&mut self.events));
            let watermarks: Vec<Option<Time>> = self.function.call_or_panic(&input, |answer| json::read(&answer));
            watermarks.into_iter().flatten().for_each(|watermark| output.emit_watermark(watermark.ms()));
        }
    }
}
