//! Exception history of a job, as the REST API shows it under `/jobs/:id/exceptions`.
//!
//! Invariants: the number of entries is bounded, and so is the number of concurrent exceptions per entry. The newest
//! entry comes first. No two entries have the same failure.

use millrace_types::{AttemptId, Failure, TaskManagerId, Timestamp};
use serde::{Deserialize, Serialize};

/// Earlier occurrences of a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Repeats {
    /// Number of earlier occurrences.
    pub count: u32,
    /// Time of the first occurrence, if there was an earlier one.
    pub first_at: Option<Timestamp>,
}

/// A failure, with the place and time of its last occurrence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExceptionEntry {
    pub failure: Failure,
    /// Time at which the JobMaster learnt of the failure.
    pub at: Timestamp,
    /// Name of the task, such as `Source: lines -> split (1/2)`; `None`: the job as a whole failed.
    pub task_name: Option<String>,
    pub attempt: Option<AttemptId>,
    /// TaskManager that ran the task.
    pub task_manager: Option<TaskManagerId>,
    /// Failures of other tasks while the job was already failing.
    pub concurrent: Vec<ExceptionEntry>,
    /// Earlier occurrences. An archive stores them beside the entry, so that entries of earlier versions can still be
    /// read.
    #[serde(skip)]
    pub repeats: Repeats,
}

impl ExceptionEntry {
    /// Creates the entry of a failure of the job as a whole.
    pub fn of_job(failure: Failure, at: Timestamp) -> Self {
        let (task_name, attempt, task_manager, concurrent, repeats) = Default::default();
        Self { failure, at, task_name, attempt, task_manager, concurrent, repeats }
    }

    /// Returns the time of the first occurrence.
    pub fn first_at(&self) -> Timestamp {
        self.repeats.first_at.unwrap_or(self.at)
    }

    /// Returns Flink's name of the attempt: `Source: lines -> split (1/2) - execution #0`.
    pub fn execution_name(&self) -> Option<String> {
        let attempt = self.attempt.as_ref()?.attempt;
        self.task_name.as_ref().map(|name| format!("{name} - execution #{attempt}"))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ExceptionHistory {
    /// Failures, newest first.
    pub entries: Vec<ExceptionEntry>,
    /// Whether older or concurrent failures were left out.
    pub truncated: bool,
}

impl ExceptionHistory {
    /// Creates a history. Its first entry is `failure`, if something failed before the job started.
    pub(crate) fn beginning(failure: Option<Failure>, at: Timestamp) -> Self {
        let entries = failure.into_iter().map(|failure| ExceptionEntry::of_job(failure, at));
        Self { entries: entries.collect(), truncated: false }
    }

    /// Adds a root cause. If the same failure occurred before, its entry moves to the front.
    pub(crate) fn add_root(&mut self, mut entry: ExceptionEntry, max: usize) {
        if let Some(place) = self.entries.iter().position(|known| known.failure == entry.failure) {
            let known = self.entries.remove(place);
            entry.repeats = Repeats { count: known.repeats.count.saturating_add(1), first_at: Some(known.first_at()) };
        }
        self.entries.insert(0, entry);
        self.truncated |= self.entries.len() > max;
        self.entries.truncate(max);
    }

    /// Adds a failure that came while the job was already failing.
    pub(crate) fn add_concurrent(&mut self, entry: ExceptionEntry, max: usize) {
        match self.entries.first_mut() {
            Some(root) if root.concurrent.len() < max => root.concurrent.push(entry),
            Some(_) => self.truncated = true,
            None => self.add_root(entry, max),
        }
    }
}

#[cfg(test)]
mod tests {
    use millrace_types::FailureKind;

    use super::*;

    #[test]
    fn equal_failures_are_one_entry_with_their_number() {
        let mut history = ExceptionHistory::default();
        let entry = |message: &str, at| ExceptionEntry::of_job(Failure::new(FailureKind::Trap, message), Timestamp(at));
        for (message, at) in [("one", 1), ("two", 2), ("one", 3), ("one", 4), ("two", 5)] {
            history.add_root(entry(message, at), 2);
        }
        let shown = history.entries.iter().map(|entry| (&*entry.failure.message, entry.repeats.count, entry.at.0));
        assert_eq!(shown.collect::<Vec<_>>(), [("two", 1, 5), ("one", 2, 4)]);
        assert_eq!(history.entries.iter().map(|entry| entry.first_at().0).collect::<Vec<_>>(), [2, 1]);
        assert!(!history.truncated);
        history.add_root(entry("three", 6), 2);
        assert!(history.truncated && history.entries[0].first_at() == Timestamp(6));
    }
}
