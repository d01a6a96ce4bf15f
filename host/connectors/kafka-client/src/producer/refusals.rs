//! Batches that a leader has refused: what the broker said, and the forms in which their records can be sent again.

use std::collections::BTreeSet;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::produce_response::PartitionProduceResponse;

use super::outgoing::Sent;
use crate::client::TopicPartition;
use crate::error::KafkaError;
use crate::records::{BatchWriter, Compression, Fetched, record_bytes_max};

/// Maximum length of a broker's explanation in an error, in characters.
const REASON_CHARS_MAX: usize = 600;

/// Returns the error for a refused batch, with the broker's own explanation.
pub(super) fn error(
    of: &TopicPartition,
    batch: &Sent,
    code: ResponseError,
    answer: &PartitionProduceResponse,
) -> KafkaError {
    let general = answer.error_message.as_deref().unwrap_or_default();
    let of_record = answer.record_errors.iter().find_map(|error| error.batch_index_error_message.as_deref());
    // Some explanations quote those of the first records.
    let of_record = of_record.filter(|text| !general.contains(*text)).unwrap_or_default();
    let reasons: Vec<&str> = [general, of_record].into_iter().filter(|text| !text.is_empty()).collect();
    let reason: String = reasons.join(": ").chars().take(REASON_CHARS_MAX).collect();
    let said = if reason.is_empty() { reason } else { format!(" (the broker says: {reason})") };
    let what = match batch.count {
        1 => format!("a record of {} bytes", batch.bytes.len()),
        count => format!("{count} records"),
    };
    KafkaError::refused(format!("store {what} in partition {} of \"{}\"{said}", of.partition, of.topic), code)
}

/// Returns the records of a batch in batches of at most `batch_bytes`. A longer record gets a batch of its own.
pub(super) fn split(
    batch: &Sent,
    compression: Compression,
    batch_bytes: usize,
) -> Result<Vec<BatchWriter>, KafkaError> {
    rebuild(batch, compression, batch_bytes, |_, timestamp| timestamp)
}

/// Returns the records of a batch with `now` instead of the refused timestamps that lie in the future, and the number
/// of those. A broker that does not name the records has refused them all.
pub(super) fn replace_timestamps(
    batch: &Sent,
    compression: Compression,
    answer: &PartitionProduceResponse,
    now: i64,
) -> Result<(Vec<BatchWriter>, u64), KafkaError> {
    let named: BTreeSet<i32> = answer.record_errors.iter().map(|error| error.batch_index).collect();
    let mut replaced = 0;
    let batches = rebuild(batch, compression, usize::MAX, |position, timestamp| {
        let is_refused = named.is_empty() || named.contains(&position);
        if is_refused && timestamp > now {
            replaced += 1;
            return now;
        }
        timestamp
    })?;
    Ok((batches, replaced))
}

/// Writes the records of a batch again. `timestamp_of` gets the position and timestamp of each that is not pinned.
fn rebuild(
    batch: &Sent,
    compression: Compression,
    batch_bytes: usize,
    mut timestamp_of: impl FnMut(i32, i64) -> i64,
) -> Result<Vec<BatchWriter>, KafkaError> {
    let mut records = Fetched::of_batch(batch.bytes.clone())?;
    let mut batches = Vec::new();
    let mut open = BatchWriter::new(compression, Vec::new());
    while let Some(record) = records.next_record()? {
        if open.count() > 0
            && open.len() + record_bytes_max(record.key, record.value, record.headers.clone()) > batch_bytes
        {
            batches.push(std::mem::replace(&mut open, BatchWriter::new(compression, Vec::new())));
        }
        let position = record.offset as i32;
        let is_pinned = batch.pinned.binary_search(&position).is_ok();
        let timestamp = if is_pinned { record.timestamp } else { timestamp_of(position, record.timestamp) };
        open.append(timestamp, record.key, record.value, record.headers);
        if is_pinned {
            open.pin_timestamp();
        }
    }
    batches.push(open);
    Ok(batches)
}
