//! Measures how long a task waited for barriers, and how much it processed meanwhile. Pure: the caller passes the time.

use std::collections::BTreeMap;

use millrace_task_core::CHECKPOINTS_TRACKED_MAX;
use millrace_types::CheckpointId;
use tokio::time::Instant;

/// The wait for the barriers of one checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Begun {
    /// Arrival of the first barrier.
    pub at: Instant,
    /// Bytes processed since then.
    pub processed_bytes: u64,
}

/// The checkpoints that wait for more barriers. There are several only if checkpoints are not aligned.
#[derive(Debug, Default)]
pub(crate) struct Alignments {
    /// Arrival of the first barrier, and the bytes processed until then.
    begun: BTreeMap<CheckpointId, (Instant, u64)>,
    processed_bytes: u64,
}

impl Alignments {
    /// Notes a barrier that arrived or was announced.
    pub(crate) fn barrier_arrived(&mut self, checkpoint: CheckpointId, now: Instant) {
        self.begun.entry(checkpoint).or_insert((now, self.processed_bytes));
        if self.begun.len() > CHECKPOINTS_TRACKED_MAX {
            self.begun.pop_first();
        }
    }

    /// Counts processed input.
    pub(crate) fn processed(&mut self, bytes: usize) {
        self.processed_bytes += bytes as u64;
    }

    /// Ends the alignment of a checkpoint at its snapshot, and forgets older checkpoints. Returns `None` if no barrier
    /// of the checkpoint has arrived.
    pub(crate) fn taken(&mut self, checkpoint: CheckpointId) -> Option<Begun> {
        let begun = self.begun.remove(&checkpoint);
        self.begun.retain(|other, _| *other > checkpoint);
        begun.map(|(at, before)| Begun { at, processed_bytes: self.processed_bytes - before })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn what_comes_between_the_first_barrier_and_the_snapshot_counts() {
        let start = Instant::now();
        let mut alignments = Alignments::default();
        let at = |seconds| start + Duration::from_secs(seconds);
        alignments.processed(1_000);
        alignments.barrier_arrived(CheckpointId(1), at(1));
        alignments.processed(20);
        alignments.barrier_arrived(CheckpointId(1), at(2));
        alignments.processed(3);
        assert_eq!(alignments.taken(CheckpointId(1)), Some(Begun { at: at(1), processed_bytes: 23 }));
        assert_eq!(alignments.taken(CheckpointId(2)), None, "the JobMaster began it here");
    }

    #[test]
    fn a_checkpoint_that_is_given_up_counts_for_no_later_one() {
        let start = Instant::now();
        let mut alignments = Alignments::default();
        alignments.barrier_arrived(CheckpointId(1), start);
        alignments.processed(100);
        let later = start + Duration::from_secs(1);
        alignments.barrier_arrived(CheckpointId(2), later);
        alignments.processed(7);
        assert_eq!(alignments.taken(CheckpointId(2)), Some(Begun { at: later, processed_bytes: 7 }));
        assert!(alignments.begun.is_empty());
        (3..100).for_each(|id| alignments.barrier_arrived(CheckpointId(id), start));
        assert_eq!(alignments.begun.len(), CHECKPOINTS_TRACKED_MAX);
    }
}
