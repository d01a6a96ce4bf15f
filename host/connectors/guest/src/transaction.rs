//! Names the transactions of a guest's sink, and decides which of them no checkpoint can commit.
//!
//! A name has the last barrier that its subtask had seen when the transaction began. The next barrier prepares it. So a
//! checkpoint covers only transactions that began after an earlier barrier than its own.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Checkpoints and targets store these. Ordered by age within a subtask.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Transaction {
    /// The id of the last barrier, or 0.
    pub after: u64,
    /// Identifies the sink and its job.
    pub sink: u64,
    pub subtask: u32,
    pub attempt: u32,
    /// Counts the transactions after one barrier. There are several only in a job without checkpoints.
    pub number: u32,
}

impl fmt::Display for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { after, sink, subtask, attempt, number } = self;
        write!(f, "{sink:016x}-{after:x}-{subtask:x}-{attempt:x}-{number:x}")
    }
}

impl Transaction {
    /// Returns `None` for a name that no Millrace sink has given.
    pub fn parse(name: &str) -> Option<Self> {
        let mut parts = name.split('-').map(|part| u64::from_str_radix(part, 16).ok());
        let (sink, after) = (parts.next()??, parts.next()??);
        let mut small = || u32::try_from(parts.next()??).ok();
        let parsed = Self { after, sink, subtask: small()?, attempt: small()?, number: small()? };
        (parsed.to_string() == name).then_some(parsed)
    }
}

/// A subtask that has just started.
pub(crate) struct Recovery {
    /// Its first transaction, which begins after the restored checkpoint.
    pub first: Transaction,
    pub parallelism: u32,
    /// The sink that has taken the restored checkpoint, if its job does not run any more.
    pub predecessor: Option<u64>,
}

impl Recovery {
    /// Returns whether this subtask has to abort a transaction that the target holds. Each has one such subtask, also
    /// after a rescale. An attempt that has been replaced without knowing it leaves its successors alone.
    pub fn aborts(&self, found: Transaction) -> bool {
        let is_over = match found.sink == self.first.sink {
            true => found.attempt < self.first.attempt,
            false => Some(found.sink) == self.predecessor,
        };
        is_over && found.after >= self.first.after && found.subtask % self.parallelism == self.first.subtask
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_short_and_only_our_own_are_parsed() {
        let largest = Transaction { after: u64::MAX, sink: 7, subtask: u32::MAX, attempt: u32::MAX, number: u32::MAX };
        assert!(largest.to_string().len() <= 64);
        assert_eq!(Transaction::parse(&largest.to_string()), Some(largest));
        for foreign in
            ["", "7-1-0-0-0", "0000000000000007-1-0-0", "0000000000000007-1-0-0-0-0", "0000000000000007-+1-0-0-0"]
        {
            assert_eq!(Transaction::parse(foreign), None, "{foreign}");
        }
    }

    #[test]
    fn one_subtask_aborts_each_transaction_that_no_checkpoint_can_commit() {
        let of = |sink, after, subtask, attempt| Transaction { after, sink, subtask, attempt, number: 0 };
        // Sink 1 has been rescaled to two subtasks, at checkpoint 5.
        let aborted_by = |found, predecessor| {
            let recovery = |subtask| Recovery { first: of(1, 5, subtask, 3), parallelism: 2, predecessor };
            (0..2).filter(|subtask| recovery(*subtask).aborts(found)).collect::<Vec<u32>>()
        };
        assert_eq!(aborted_by(of(1, 5, 0, 2), None), [0]);
        assert_eq!(aborted_by(of(1, 6, 3, 2), None), [1], "its subtask is gone");
        assert_eq!(aborted_by(of(1, 4, 3, 2), None), [0; 0], "another subtask may be about to commit it");
        assert_eq!(aborted_by(of(1, 5, 0, 3), None), [0; 0], "it is of this attempt");
        assert_eq!(aborted_by(of(1, 7, 0, 4), None), [0; 0], "it is of a later attempt");
        assert_eq!(aborted_by(of(2, 5, 0, 9), None), [0; 0], "it is of another job");
        assert_eq!(aborted_by(of(2, 5, 0, 9), Some(2)), [0]);
    }
}
