//! A source of generated records: as fast as the job takes them, or at a given rate.
//!
//! Invariant: at parallelism p, subtask s generates the records s, s + p, s + 2p and so on. Event time therefore
//! advances in all subtasks together, and the set of records does not depend on p.

use millrace::prelude::*;

/// Makes records.
pub trait Generate: 'static {
    type Record: Data;

    /// Returns the record of an index, and the size of its heap memory, in bytes.
    fn record(&self, index: u64) -> (Self::Record, usize);
}

/// A source of the records of `generate`.
pub struct Generated<G> {
    pub generate: G,
    /// Number of records; `None`: no end.
    pub records: Option<u64>,
    /// Records per second, in all subtasks together; `None`: no limit. With a rate, a record's timestamp is its due
    /// time.
    pub rate: Option<u64>,
}

/// The progress of a subtask.
#[derive(Clone, Debug, PartialEq, Data)]
pub struct Position {
    /// The next record.
    next: u64,
    /// When the subtask started, in milliseconds since 1970. Only used with a rate.
    began_ms: i64,
}

impl<G: Generate> Source for Generated<G> {
    type Record = G::Record;
    /// The subtask and the parallelism.
    type Split = (u32, u32);
    type Offset = Position;

    fn splits(&self, parallelism: u32) -> Result<Vec<(u32, u32)>> {
        Ok((0..parallelism).map(|subtask| (subtask, parallelism)).collect())
    }

    fn poll(
        &self,
        (subtask, parallelism): &(u32, u32),
        offset: Option<Position>,
        out: &mut SourceOutput<G::Record>,
    ) -> Result<(Position, SourceStatus)> {
        let end = self.records.unwrap_or(u64::MAX);
        let step = u64::from(*parallelism);
        match self.rate {
            None => {
                let mut next = offset.map_or(u64::from(*subtask), |position| position.next);
                while next < end && !out.is_full() {
                    let (record, heap_bytes) = self.generate.record(next);
                    out.add_heap_bytes(heap_bytes);
                    out.collect(record);
                    next += step;
                }
                let status = if next < end { SourceStatus::More } else { SourceStatus::Finished };
                Ok((Position { next, began_ms: 0 }, status))
            }
            Some(rate) => {
                let now_ms = out.processing_time();
                let first = || Position { next: u64::from(*subtask), began_ms: now_ms };
                let Position { mut next, began_ms } = offset.unwrap_or_else(first);
                let due_ms = |index: u64| began_ms + (u128::from(index) * 1000 / u128::from(rate)) as i64;
                while next < end && due_ms(next) <= now_ms && !out.is_full() {
                    let (record, heap_bytes) = self.generate.record(next);
                    out.add_heap_bytes(heap_bytes);
                    out.collect_at(record, due_ms(next));
                    next += step;
                }
                let status = match () {
                    () if next >= end => SourceStatus::Finished,
                    () if due_ms(next) <= now_ms => SourceStatus::More,
                    () => SourceStatus::Idle { wait_ms: u32::try_from(due_ms(next) - now_ms).unwrap_or(u32::MAX) },
                };
                Ok((Position { next, began_ms }, status))
            }
        }
    }
}
