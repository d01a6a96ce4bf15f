//! Files of the job's folder that may no longer be needed.
//!
//! When checkpoint n completes, a file is deleted unless it is referenced. References come from retained checkpoints,
//! and from acknowledgements of pending checkpoints or of any checkpoint after n. No new reference can appear later:
//! - Pending checkpoints below n end with n's completion; later acknowledgements of them change nothing.
//! - A running attempt has acknowledged n, since n would not be complete otherwise; a finished attempt sends nothing
//!   more. For later checkpoints, an attempt refers only to its files of n, which is retained, and to newer files. A
//!   task never reuses a file that a merge has replaced. A newer file is not deleted while it is unknown here. After a
//!   task has reported it for a checkpoint above n, it is kept until such a checkpoint completes.
//! - An attempt that starts later is restored from a retained checkpoint.
//!
//! While no checkpoint completes, an attempt's files are deleted once it has acknowledged a later checkpoint without them,
//! or has ended. Other attempts know them only from retained checkpoints.
//!
//! Savepoints and the checkpoint that a job started from have folders of their own, which are not touched. n is never a
//! savepoint: acknowledgements of a savepoint do not show which of the job's files the tasks will refer to again.
//!
//! Invariant: the number of tracked files is bounded. Files beyond the limit are forgotten, and so are all files when a
//! JobManager dies. They stay untracked until the folder is listed ([`super::orphans`]).

use std::collections::{BTreeMap, BTreeSet};

use millrace_types::CheckpointId;

/// Maximum number of files remembered.
const CANDIDATES_MAX: usize = 200_000;

/// Candidates for deletion, each with the last checkpoint that referred to it.
#[derive(Debug, Default)]
pub(crate) struct Garbage(BTreeMap<Box<str>, CheckpointId>);

impl Garbage {
    /// Marks the files of an aborted or discarded checkpoint as candidates for deletion.
    pub fn note<'a>(&mut self, files: impl IntoIterator<Item = &'a str>, checkpoint: CheckpointId) {
        for file in files {
            if let Some(last) = self.0.get_mut(file) {
                *last = (*last).max(checkpoint);
            } else if self.0.len() < CANDIDATES_MAX {
                self.0.insert(file.into(), checkpoint);
            }
        }
    }

    /// Removes and returns the candidates whose paths begin with `prefix` and that a later checkpoint has not `named`.
    pub fn take_replaced(&mut self, prefix: &str, later: CheckpointId, named: &BTreeSet<&str>) -> BTreeSet<Box<str>> {
        let paths = Box::from(prefix)..format!("{prefix}{}", char::MAX).into_boxed_str();
        self.0.extract_if(paths, |file, last| *last < later && !named.contains(&**file)).map(|(file, _)| file).collect()
    }

    /// Removes and returns the candidates that pass a test of their path and the last checkpoint that has named them.
    pub fn take(&mut self, passes: impl Fn(&str, CheckpointId) -> bool) -> BTreeSet<Box<str>> {
        self.0.extract_if(.., |file, last| passes(file, *last)).map(|(file, _)| file).collect()
    }
}
