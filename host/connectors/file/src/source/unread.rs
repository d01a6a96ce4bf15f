//! Estimates the records that a reader of files has yet to read, from the length of those that it has read.
//!
//! Compressed files are left out: their positions do not say how much of them is left.

use std::sync::{Mutex, PoisonError};

use millrace_connector_api::{Backlog, PollStatus};
use millrace_protocol::PendingRecords;

use super::split::{FileSplit, decode_offset};
use crate::text::compression::Codec;

#[derive(Debug, Default)]
pub struct Unread(Mutex<Counts>);

#[derive(Debug, Default)]
struct Counts {
    records: u64,
    /// The length of those records.
    bytes: u64,
    /// The rest of the split that is being read.
    bytes_left: u64,
    /// The number and total length of the splits that were begun.
    splits: u64,
    split_bytes: u64,
    is_reading: bool,
}

impl Unread {
    /// Records the number of records that a poll has read between two offsets of a split.
    pub fn polled(&self, split: &[u8], (from, to): (&[u8], &[u8]), records: usize, status: PollStatus) {
        let Some(split) = FileSplit::decode(split).ok().filter(|split| split.codec == Codec::None) else { return };
        let position = |offset| decode_offset(offset).ok().flatten().map_or(split.start, |mark| mark.position);
        let counts = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if records > 0 && !counts.is_reading {
            counts.splits += 1;
            counts.split_bytes += split.end.saturating_sub(split.start);
        }
        counts.is_reading = status == PollStatus::More && (counts.is_reading || records > 0);
        counts.records += records as u64;
        counts.bytes += position(to).saturating_sub(position(from));
        counts.bytes_left = if counts.is_reading { split.end.saturating_sub(position(to)) } else { 0 };
    }
}

impl Backlog for Unread {
    fn pending(&self) -> Option<PendingRecords> {
        let counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let records_in = |bytes: u64| {
            let records = (u128::from(bytes) * u128::from(counts.records)).checked_div(u128::from(counts.bytes))?;
            u64::try_from(records).ok()
        };
        let per_waiting_split = records_in(counts.split_bytes.checked_div(counts.splits)?)?;
        Some(PendingRecords { records: records_in(counts.bytes_left)?, per_waiting_split })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::super::split::Origin;
    use super::*;
    use crate::file_system::stamp::FileStamp;

    #[test]
    fn the_records_that_were_read_stand_for_the_rest() {
        let stamp = FileStamp { length: 9_000, modified_ns: 7, inode: None };
        let split = |codec| {
            let split = FileSplit {
                path: b"/a".to_vec(),
                start: 1_000,
                end: 5_000,
                stamp,
                codec,
                origin: Origin::default(),
                once: None,
            };
            split.encode().unwrap()
        };
        let at = u64::to_le_bytes;
        let unread = Unread::default();
        unread.polled(&split(Codec::Gzip), (&[], &at(90_000)), 50, PollStatus::More);
        assert_eq!(unread.pending(), None);
        unread.polled(&split(Codec::None), (&[], &at(2_000)), 50, PollStatus::More);
        assert_eq!(unread.pending(), Some(PendingRecords { records: 150, per_waiting_split: 200 }));
        unread.polled(&split(Codec::None), (&at(2_000), &at(5_000)), 350, PollStatus::Finished);
        assert_eq!(unread.pending(), Some(PendingRecords { records: 0, per_waiting_split: 400 }));
    }
}
