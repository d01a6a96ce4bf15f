//! The leader's background work, which brings jobs and checkpoints in line with the catalog.
//!
//! The leader works in rounds. It stores [`Listing::note_ended_jobs`], and then runs one [`Pass`] for each [`Phase`],
//! each on a new listing. A pass advances its tables one after the other, collects their transitions in a draft of the
//! catalog, and ends by storing that draft.
//!
//! Invariant: a tenant's passes and statements run one at a time, and a pass has one outstanding command.

mod checking;
mod cleaning;
mod declaring;
mod retrying;
mod swapping;

use std::collections::VecDeque;

use millrace_types::Timestamp;

pub use cleaning::READING_MS_MAX;
use declaring::Declaring;
use swapping::Rebuild;
pub use swapping::Swaps;

use crate::catalog::{Catalog, Discarded, Leftover, TableVersion};
use crate::listing::Listing;
use crate::messages::{Command, Input};

/// One kind of background work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// Starts, reconfigures and stops the jobs of versions.
    Declare,
    /// Finds the input that new tables have missed, and the corrected files of those that have failed.
    CheckInputs,
    /// Forgets the swaps that are complete, cancelled or overdue, and thaws their tables.
    EndSwaps,
    /// Replaces current versions with next versions that have caught up.
    AdvanceSwaps,
    /// Cancels the jobs of retired versions.
    Retire,
    /// Deletes discarded checkpoints.
    Delete,
    /// Removes what retired versions have on the servers of their sources.
    RemoveLeftovers,
}

impl Phase {
    /// The phases of a round, in order. One that fails does not hold up the others.
    pub const ALL: [Self; 7] = [
        Self::Declare,
        Self::CheckInputs,
        Self::EndSwaps,
        Self::AdvanceSwaps,
        Self::Retire,
        Self::Delete,
        Self::RemoveLeftovers,
    ];
}

/// The work of a phase on one version or checkpoint.
enum Task<'a> {
    Declare(Declaring<'a>),
    CheckInput(&'a TableVersion),
    CheckFiles(&'a TableVersion),
    EndSwap(String),
    AdvanceSwap(Rebuild<'a>),
    Retire(&'a str),
    Delete(&'a Discarded),
    Remove(&'a Leftover),
    Store,
}

/// One run of a phase over a tenant's tables.
pub struct Pass<'a> {
    listing: &'a Listing,
    swaps: &'a mut Swaps,
    draft: Catalog,
    /// The task that has given the outstanding command.
    active: Option<Task<'a>>,
    waiting: VecDeque<Task<'a>>,
    warnings: Vec<String>,
}

impl<'a> Pass<'a> {
    /// Prepares a pass. `swaps` is all that a leader remembers between passes; a new leader starts with none.
    pub fn new(phase: Phase, listing: &'a Listing, swaps: &'a mut Swaps) -> Self {
        let catalog = &*listing.catalog;
        let mut waiting: VecDeque<_> = match phase {
            Phase::Declare => Declaring::all(listing).into_iter().map(Task::Declare).collect(),
            Phase::CheckInputs => {
                let failed = retrying::failed(listing).map(Task::CheckFiles);
                checking::unchecked(listing).map(Task::CheckInput).chain(failed).collect()
            }
            Phase::EndSwaps => swaps.next_tables().map(Task::EndSwap).collect(),
            Phase::AdvanceSwaps => Rebuild::all(listing).map(Task::AdvanceSwap).collect(),
            Phase::Retire => catalog.retired.iter().map(|table| Task::Retire(table)).collect(),
            Phase::Delete => catalog.discarded.iter().map(Task::Delete).collect(),
            Phase::RemoveLeftovers => cleaning::next_leftover(catalog).into_iter().map(Task::Remove).collect(),
        };

        // Most passes have nothing to do, and need no copy of the catalog.
        let mut draft = Catalog::default();
        if !waiting.is_empty() {
            draft.clone_from(catalog);
            waiting.push_back(Task::Store);
        }
        Self { listing, swaps, draft, active: None, waiting, warnings: Vec::new() }
    }

    /// Returns whether the pass has nothing to do, now or later, unless the listing changes.
    pub fn is_empty(&self) -> bool {
        self.active.is_none() && self.waiting.is_empty()
    }

    /// Takes the outcome of the previous command, and returns the next one; `None` when the pass is over.
    pub fn step(&mut self, now: Timestamp, input: Input) -> Option<Command<'a>> {
        if let Some(task) = self.active.take()
            && let Some(command) = self.resume(now, &task, input)
        {
            self.active = Some(task);
            return Some(command);
        }

        while let Some(task) = self.waiting.pop_front() {
            if let Some(command) = self.begin(now, &task) {
                self.active = Some(task);
                return Some(command);
            }
        }
        None
    }

    /// Returns a warning for each job that has refused to change.
    pub fn into_warnings(self) -> Vec<String> {
        self.warnings
    }

    fn begin(&mut self, now: Timestamp, task: &Task<'a>) -> Option<Command<'a>> {
        match task {
            Task::Declare(declaring) => Some(declaring.begin()),
            Task::CheckInput(version) => Some(Command::FindMissingInput(version)),
            Task::CheckFiles(version) => retrying::begin(now, version),
            Task::EndSwap(next) => self.swaps.review(now, next, &self.listing.catalog),
            Task::AdvanceSwap(rebuild) => rebuild.begin(),
            Task::Retire(table) => Some(Command::ReadDeclaration(table)),
            Task::Delete(checkpoint) => Some(cleaning::begin_deletion(now, checkpoint)),
            Task::Remove(leftover) => (leftover.due_at <= now).then_some(Command::RemoveObject(&leftover.object)),
            Task::Store if self.draft == *self.listing.catalog => None,
            Task::Store => Some(Command::StoreCatalog(std::mem::take(&mut self.draft))),
        }
    }

    fn resume(&mut self, now: Timestamp, task: &Task<'a>, input: Input) -> Option<Command<'a>> {
        let draft = &mut self.draft;
        match (task, input) {
            // The draft may assume that the command has succeeded, so it is not stored. The next round starts over.
            (Task::Declare(_) | Task::Retire(_), Input::Failed) => {
                self.waiting.clear();
                None
            }
            (Task::Declare(declaring), input) => declaring.resume(input, draft, &mut self.warnings),
            (Task::CheckInput(version), input) => {
                checking::record(&version.table, input, draft);
                None
            }
            (Task::CheckFiles(version), input) => {
                retrying::record(now, &version.table, input, draft);
                None
            }
            (Task::EndSwap(next), Input::WritesSettled) => self.swaps.end(next),
            (Task::AdvanceSwap(rebuild), input) => rebuild.resume(now, input, self.swaps, draft),
            (Task::Retire(table), input) => cleaning::resume_retirement(now, table, input, draft),
            (Task::Delete(checkpoint), input) => cleaning::resume_deletion(now, checkpoint, input, draft),
            (Task::Remove(leftover), input) => cleaning::resume_removal(now, leftover, &input, draft),
            (Task::EndSwap(_) | Task::Store, _) => None,
        }
    }
}
