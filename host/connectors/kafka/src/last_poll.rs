//! Finds the records behind rows that the application cannot decode.
//!
//! Rows do not carry their offsets, since every good record would pay for that. Instead the reader keeps its position
//! at the start of a poll, and reads the same bytes again if the application rejects a row.

use std::collections::VecDeque;

use millrace_kafka::{Fetched, KafkaError, Record, TopicPartition};

/// The records of the last poll.
#[derive(Clone)]
pub struct LastPoll {
    pub of: TopicPartition,
    records: Fetched,
    /// Whether records without a value became rows.
    has_tombstones: bool,
    /// The offsets of the other records that did not become rows, ascending.
    skipped: VecDeque<i64>,
    /// The row that the next of `records` may have become.
    next_row: u32,
}

impl LastPoll {
    /// Notes the records that a poll is about to read. It shares their bytes.
    pub fn new(of: &TopicPartition, records: &Fetched, has_tombstones: bool) -> Self {
        Self { of: of.clone(), records: records.clone(), has_tombstones, skipped: VecDeque::new(), next_row: 0 }
    }

    /// Notes that the reader itself has skipped a record.
    pub fn skip(&mut self, offset: i64) {
        self.skipped.push_back(offset);
    }

    /// Returns the record that became a row, if there is such a row. Rows must be asked for in ascending order.
    pub fn record_of(&mut self, row: u32) -> Result<Option<Record<'_>>, KafkaError> {
        let Self { records, has_tombstones, skipped, next_row, .. } = self;
        let is_past_the_end = records.read_while(|record| {
            let is_skipped = skipped.pop_front_if(|offset| *offset == record.offset).is_some();
            if is_skipped || (record.value.is_none() && !*has_tombstones) {
                return true;
            }
            *next_row += 1;
            *next_row <= row
        })?;
        if is_past_the_end || *next_row - 1 != row { Ok(None) } else { records.next_record() }
    }
}
