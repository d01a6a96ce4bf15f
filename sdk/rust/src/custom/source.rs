//! The interface of a source.

use std::time::Duration;

use crate::error::Result;
use crate::runtime::PollStatus;

/// Reads splits, the parts of a source that different subtasks can read.
///
/// A source that can resume at every offset that it has returned is exactly once. One that acknowledges messages in
/// [`checkpointed`](Self::checkpointed) delivers at least once.
pub trait SourceReader: 'static {
    /// The type of the records.
    type Record;

    /// Returns all splits that there are now. The host reads those that no earlier call has returned.
    fn splits(&mut self) -> Result<Vec<String>> {
        Ok(vec![String::new()])
    }

    /// Reads about `bytes_max` of a split. `offset` is empty at its beginning, and otherwise from an earlier poll,
    /// perhaps of another reader. Checkpoints wait for this call, so return [`Polled::idle`] instead of waiting.
    fn poll(&mut self, split: &str, offset: &str, bytes_max: usize) -> Result<Polled<Self::Record>>;

    /// A completed checkpoint has this offset, which this reader has returned.
    fn checkpointed(&mut self, _split: &str, _offset: &str) -> Result<()> {
        Ok(())
    }

    /// Returns the number of records after an offset, if it is known.
    fn backlog(&mut self, _split: &str, _offset: &str) -> Result<Option<u64>> {
        Ok(None)
    }

    /// Called about once a second, also under backpressure, for keepalives.
    fn tick(&mut self) -> Result<()> {
        Ok(())
    }
}

/// The result of [`SourceReader::poll`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Polled<T> {
    /// The records that were read.
    pub records: Vec<T>,
    /// Where to resume after these records.
    pub offset: String,
    /// Whether and when to poll again.
    pub status: PollStatus,
}

impl<T> Polled<T> {
    /// More records can be read at once.
    pub fn more(records: Vec<T>, offset: impl ToString) -> Self {
        Self { records, offset: offset.to_string(), status: PollStatus::More }
    }

    /// The split has no further records for now.
    pub fn idle(records: Vec<T>, offset: impl ToString, wait: Duration) -> Self {
        let wait_ms = u32::try_from(wait.as_millis()).unwrap_or(u32::MAX);
        Self { status: PollStatus::Idle { wait_ms }, ..Self::more(records, offset) }
    }

    /// These are the last records of the split.
    pub fn finished(records: Vec<T>, offset: impl ToString) -> Self {
        Self { status: PollStatus::Finished, ..Self::more(records, offset) }
    }
}
