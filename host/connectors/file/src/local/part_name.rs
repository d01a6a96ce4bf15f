//! The names of part files.
//!
//! Invariants:
//! - A name contains the job, sink and subtask that wrote the part. A new attempt can therefore remove the leftovers of
//!   earlier attempts without touching other files.
//! - The name of a checkpointed part also contains the checkpoint id and the attempt number. Names are unique within a
//!   job, so that no attempt damages or publishes the parts of another.
//! - Parts that a savepoint may refer to are never removed, only hidden: any job may restore the savepoint at any time.

use millrace_types::{CheckpointId, JobId, NodeId};

/// The suffix of an incomplete part. The attempt number follows it.
const IN_PROGRESS: &str = ".inprogress.";

/// The suffix of a part that waits for its commit. A part can change from `Pending` to `Prepared`, but never back. A
/// commit that searches in this order therefore always finds the part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hidden {
    /// Only checkpoints refer to the part.
    Pending,
    /// A savepoint refers to the part, too.
    Prepared,
}

/// The suffix of a hidden part that only savepoints refer to. The job has rolled back, and writes the part's rows
/// again. The number of the attempt that rolled back precedes the suffix.
const KEPT: &str = ".kept";

impl Hidden {
    pub const ALL: [Self; 2] = [Self::Pending, Self::Prepared];

    fn ending(self) -> &'static str {
        match self {
            Self::Pending => ".pending",
            Self::Prepared => ".prepared",
        }
    }

    /// Returns the hidden name of the part whose final name is `complete`.
    pub fn name(self, complete: &str) -> String {
        format!(".{complete}{}", self.ending())
    }
}

/// Follows the job's id in the name of a part that another job published.
const RESTORED: &str = "restored-";

/// Creates and parses the names of a sink's parts, for one attempt of a subtask.
#[derive(Debug, Clone)]
pub struct PartNames {
    /// `part-<job>-<node>-`
    stem: String,
    suffix: String,
    subtask: u32,
    attempt: u32,
}

/// The information encoded in a part's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    /// A part that an attempt was writing.
    InProgress { subtask: u32, attempt: u32 },
    /// A part that was published when the sink finished.
    Ended { subtask: u32 },
    /// A part that was prepared for a checkpoint, or published with it.
    Covered { subtask: u32, checkpoint: u64, attempt: u32, hidden: Option<Hidden> },
}

/// How a new attempt cleans up a file of an earlier attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Leftover {
    /// Remove the file, since nothing can refer to it.
    Remove,
    /// Give the file this hidden name, since a savepoint may refer to it.
    Hide(String),
}

impl PartNames {
    pub fn new(prefix: &str, suffix: &str, job: JobId, node: NodeId, subtask: u32, attempt: u32) -> Self {
        Self { stem: format!("{prefix}-{job}-{node}-"), suffix: suffix.to_owned(), subtask, attempt }
    }

    /// Returns the name of a part that becomes visible when the sink finishes.
    pub fn ended(&self, number: u64) -> String {
        format!("{}{}-{number}{}", self.stem, self.subtask, self.suffix)
    }

    /// Returns the name of a part that becomes visible with a checkpoint.
    pub fn covered(&self, checkpoint: CheckpointId, number: u64) -> String {
        format!("{}{}-{checkpoint}-{}-{number}{}", self.stem, self.subtask, self.attempt, self.suffix)
    }

    /// Returns the name of a part that is being written. It is hidden, so that nobody reads it by mistake.
    pub fn in_progress(&self, number: u64) -> String {
        format!(".{}{IN_PROGRESS}{}", self.ended(number), self.attempt)
    }

    /// Returns whether a part's name belongs to this sink in this job.
    pub fn is_own(&self, complete: &str) -> bool {
        complete.starts_with(&self.stem)
    }

    /// Returns the name of a part that this attempt keeps for savepoints.
    fn kept(&self, complete: &str) -> String {
        format!(".{complete}.{}{KEPT}", self.attempt)
    }

    /// Returns the final name of a hidden part, if this attempt may publish the part. An outdated attempt must not
    /// publish it, because a later attempt of the job has rolled back and writes the rows again.
    pub fn kept_for<'name>(&self, hidden: &'name str) -> Option<&'name str> {
        let (complete, attempt) = hidden.strip_prefix('.')?.strip_suffix(KEPT)?.rsplit_once('.')?;
        let attempt: u32 = attempt.parse().ok()?;
        (attempt < self.attempt || !self.is_own(complete)).then_some(complete)
    }

    /// Parses a part's name. Returns `None` unless the part belongs to this sink and job.
    fn parse(&self, name: &str) -> Option<Part> {
        // No prefix begins with a dot.
        let (complete, hidden, writer) = match name.strip_prefix('.') {
            None => (name, None, None),
            Some(name) => {
                let ending = |hidden: Hidden| Some((name.strip_suffix(hidden.ending())?, Some(hidden), None));
                match Hidden::ALL.into_iter().find_map(ending) {
                    Some(found) => found,
                    None => {
                        let (complete, attempt) = name.rsplit_once(IN_PROGRESS)?;
                        (complete, None, Some(attempt))
                    }
                }
            }
        };
        let numbers = complete.strip_prefix(&self.stem)?.strip_suffix(&self.suffix)?;
        let numbers: Vec<u64> = numbers.split('-').map(str::parse).collect::<Result<_, _>>().ok()?;
        let small = |number: u64| u32::try_from(number).ok();
        match (numbers.as_slice(), writer) {
            (&[subtask, _number], None) if hidden.is_none() => Some(Part::Ended { subtask: small(subtask)? }),
            (&[subtask, checkpoint, attempt, _number], None) => {
                Some(Part::Covered { subtask: small(subtask)?, checkpoint, attempt: small(attempt)?, hidden })
            }
            (&[subtask, _number], Some(attempt)) => {
                Some(Part::InProgress { subtask: small(subtask)?, attempt: attempt.parse().ok()? })
            }
            _ => None,
        }
    }

    /// Returns how a new attempt that resumes from `restored` must clean up a file. Each subtask cleans up its own
    /// files that the checkpoint does not cover. The first subtask also cleans up for subtasks that no longer exist.
    ///
    /// An outdated attempt leaves the parts of later ones alone. Parts that the checkpoint covers stay, even if they
    /// wait for their commit: another subtask may have to commit them.
    pub fn leftover(&self, name: &str, parallelism: u32, restored: Option<CheckpointId>) -> Option<Leftover> {
        let (subtask, action) = match self.parse(name)? {
            // Its writer took part in no checkpoint, so it had finished before any that can be restored.
            Part::Ended { .. } if restored.is_some() => return None,
            Part::Ended { subtask } => (subtask, Leftover::Remove),
            Part::InProgress { subtask, attempt } if attempt <= self.attempt => (subtask, Leftover::Remove),
            Part::Covered { subtask, checkpoint, attempt, hidden }
                if attempt <= self.attempt && restored.is_none_or(|restored| checkpoint > restored.0) =>
            {
                let hide = |complete: &str| Leftover::Hide(self.kept(complete));
                let action = match hidden {
                    Some(Hidden::Pending) => Leftover::Remove,
                    Some(Hidden::Prepared) => hide(name.strip_prefix('.')?.strip_suffix(Hidden::Prepared.ending())?),
                    // The name does not show whether a savepoint referred to the part before it was published.
                    None => hide(name),
                };
                (subtask, action)
            }
            Part::InProgress { .. } | Part::Covered { .. } => return None,
        };
        self.cleans_up_for(subtask, parallelism).then_some(action)
    }

    /// Returns whether a file is a hidden part of an earlier attempt that no savepoint refers to. Once this attempt has
    /// completed a checkpoint, all restored parts are committed, so such a part can only come from a process that was
    /// suspended and has resumed.
    pub fn is_stale(&self, name: &str, parallelism: u32) -> bool {
        match self.parse(name) {
            Some(
                Part::InProgress { subtask, attempt }
                | Part::Covered { subtask, attempt, hidden: Some(Hidden::Pending), .. },
            ) => attempt < self.attempt && self.cleans_up_for(subtask, parallelism),
            _ => false,
        }
    }

    const fn cleans_up_for(&self, subtask: u32, parallelism: u32) -> bool {
        subtask == self.subtask || (self.subtask == 0 && subtask >= parallelism)
    }
}

/// Returns the name that a part gets if another job publishes it. The job that wrote the part does not recognize this
/// name as its own, so it does not remove the rows. The name does not depend on the publishing job.
pub fn restored_name(complete: &str) -> String {
    let mut end = 0;
    for piece in complete.split_inclusive('-') {
        end += piece.len();
        if piece.strip_suffix('-').is_some_and(|piece| piece.parse::<JobId>().is_ok()) {
            let (head, tail) = complete.split_at(end);
            return format!("{head}{RESTORED}{tail}");
        }
    }
    complete.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(job: u8, node: u32, subtask: u32, attempt: u32) -> PartNames {
        PartNames::new("part", ".txt", JobId::from_bytes([job; 16]), NodeId(node), subtask, attempt)
    }

    #[test]
    fn only_parts_of_the_same_job_sink_and_subtask_are_leftovers() {
        let mine = names(1, 2, 0, 5);
        assert_eq!(mine.ended(3), format!("part-{}-2-0-3.txt", "01".repeat(16)));
        for (name, expected) in [
            (names(1, 2, 0, 0).ended(0), true),
            (names(1, 2, 0, 4).in_progress(17), true),
            (names(1, 2, 0, 6).in_progress(17), false),
            (names(1, 2, 9, 0).ended(0), true),
            (names(1, 2, 1, 0).ended(0), false),
            (names(2, 2, 0, 0).ended(0), false),
            (names(1, 22, 0, 0).ended(0), false),
            (format!("{}x", mine.ended(0)), false),
            (format!("x{}", mine.ended(0)), false),
            (format!(".{}.inprogress.", mine.ended(0)), false),
            (format!(".{}.prepared", mine.ended(0)), false),
            (format!(".{}", mine.ended(0)), false),
            ("part.txt".to_owned(), false),
        ] {
            assert_eq!(mine.leftover(&name, 4, None), expected.then_some(Leftover::Remove), "{name}");
        }
        assert_eq!(names(1, 2, 1, 0).leftover(&names(1, 2, 9, 0).ended(0), 4, None), None);
    }

    #[test]
    fn what_the_restored_checkpoint_covers_stays() {
        let mine = names(1, 2, 0, 5);
        assert_eq!(mine.covered(CheckpointId(7), 3), format!("part-{}-2-0-7-5-3.txt", "01".repeat(16)));
        for (subtask, attempt, checkpoint, restored, expected) in [
            (0, 4, 7, Some(7), false),
            (0, 4, 8, Some(7), true),
            (0, 4, 8, None, true),
            (0, 6, 8, Some(7), false),
            (1, 4, 8, Some(7), false),
            (4, 4, 8, Some(7), true),
            (4, 4, 7, Some(7), false),
        ] {
            let complete = names(1, 2, subtask, attempt).covered(CheckpointId(checkpoint), 0);
            let hidden = |hidden: Hidden| hidden.name(&complete);
            let kept = || Leftover::Hide(mine.kept(&complete));
            for (name, action) in [
                (hidden(Hidden::Pending), Some(Leftover::Remove)),
                (hidden(Hidden::Prepared), Some(kept())),
                (mine.kept(&complete), None),
                (complete.clone(), Some(kept())),
            ] {
                let found = mine.leftover(&name, 4, restored.map(CheckpointId));
                assert_eq!(found, action.filter(|_| expected), "{name} with {restored:?}");
            }
        }
    }

    #[test]
    fn an_overtaken_attempt_publishes_nothing_that_a_later_one_keeps() {
        let complete = names(1, 2, 0, 2).covered(CheckpointId(7), 0);
        let kept = names(1, 2, 0, 4).kept(&complete);
        for (reader, may_publish) in [(names(1, 2, 0, 3), false), (names(1, 2, 0, 5), true), (names(2, 2, 0, 0), true)]
        {
            assert_eq!(reader.kept_for(&kept), may_publish.then_some(complete.as_str()));
        }
        assert_eq!(names(2, 2, 0, 0).kept_for(&Hidden::Prepared.name(&complete)), None);
    }

    #[test]
    fn what_another_job_publishes_is_no_longer_the_writers() {
        let mine = names(1, 2, 0, 5);
        let complete = mine.covered(CheckpointId(7), 3);
        let restored = restored_name(&complete);
        assert_eq!(restored, format!("part-{}-restored-2-0-7-5-3.txt", "01".repeat(16)));
        assert!(mine.is_own(&complete) && !mine.is_own(&restored) && !names(2, 2, 0, 5).is_own(&complete));
        assert_eq!(mine.leftover(&restored, 4, None), None);
        assert_eq!(restored_name("somebody's-own"), "somebody's-own");
    }
}
