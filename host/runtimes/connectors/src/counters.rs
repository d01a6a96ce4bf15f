//! Adds to the data counters, for which a job's users get warnings (`host/common/protocol/src/data_counters.rs`).

use millrace::custom::ConnectorContext;

/// The host takes a request for a secret with this prefix as a count (`host/connectors/guest/src/outside.rs`).
const COUNT_PREFIX: &str = ".count ";

pub const REJECTED_OUTPUT: &str = "numRecordsRejectedBySink";
pub const OTHER_TOPICS: &str = "numRecordsSkipped.other-topics";
pub const MQTT_GAPS: &str = "numInputGaps.mqtt-queue";

pub fn add(context: &ConnectorContext, accumulator: &str, count: usize) {
    // The answer is always empty.
    let _ = context.secret(&format!("{COUNT_PREFIX}{count} {accumulator}"));
}

/// Counts a gap in an input. The warning names it with the words in `input`.
pub fn add_lost_input(context: &ConnectorContext, input: &str) {
    add(context, &format!("numInputGaps.{input}"), 1);
}
