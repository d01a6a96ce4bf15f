//! Crashes of the leader at chosen steps of its work: before an input of a JobMaster, before one of its commands, and
//! before the metadata store decides a proposal.

use std::fmt::Debug;

/// A crash of the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Crash {
    /// The leader crashes before this step. Steps are counted across all leaders.
    pub step: usize,
    /// Whether messages in transit from the leader may be lost with it.
    pub lost: bool,
}

/// Counts the leaders' steps, and holds the planned crashes.
#[derive(Debug, Default)]
pub(crate) struct Crashes {
    pub(crate) planned: Vec<Crash>,
    pub(crate) steps: Vec<String>,
    /// Whether to record the names of steps.
    pub(crate) named: bool,
    count: usize,
}

impl Crashes {
    /// Begins a step; returns the crash that is planned before it.
    pub(crate) fn step(&mut self, name: impl FnOnce() -> String) -> Option<Crash> {
        if self.named {
            self.steps.push(name());
        }
        let due = self.planned.iter().find(|crash| crash.step == self.count).copied();
        self.count += 1;
        due
    }
}

/// Returns the kind of an input, command or proposal.
pub(crate) fn name_of(of: &impl Debug) -> String {
    let text = format!("{of:?}");
    text.split([' ', '(', '{']).next().unwrap_or_default().to_owned()
}
