//! Replaces a materialized table's current version with the next one, without taking readers back in time.
//!
//! Both jobs keep reading, so the next version might never overtake the current one. The leader therefore freezes what
//! readers see, *then* asks the sources where their input ends, and swaps once the next version has a checkpoint that
//! has read that far. To keep the freeze about as short as one checkpoint, the next version first has to reach an
//! earlier end of the input.
//!
//! ```text
//! CatchingUp ──reached──▶ Settling ──margin passed──▶ Freezing ──new ends──▶ Frozen ──reached──▶ (swap)
//! ```
//!
//! These states and the freeze exist only in the leader's memory. A new leader loses both, and starts over.

use std::collections::BTreeMap;

use millrace_types::Timestamp;

use crate::catalog::{Catalog, Materialized, TableCheckpoint, TableVersion};
use crate::listing::{ListedTable, Listing};
use crate::messages::{Command, Input, Target};
use crate::states::{InputCheck, TableState};

/// How long a table stays frozen for a version that does not catch up.
const FROZEN_MS_MAX: u64 = 60_000;

/// A version that is catching up takes a checkpoint at least this often, whatever its freshness.
const CHECKPOINT_INTERVAL_MS: u64 = 2_000;

/// Time for the windows that a newly idle source releases to reach a checkpoint.
const IDLE_MARGIN_MS: u64 = 2 * CHECKPOINT_INTERVAL_MS;

#[derive(Debug, Clone, Copy)]
enum SwapState {
    /// The next version is reading towards where the input ended when the swap began.
    CatchingUp,
    /// It has got there. If it also had to reach a watermark, its windows get time to close.
    Settling { since: Timestamp },
    /// The current version is being frozen, and the sources are asked for their ends again.
    Freezing { settling_since: Timestamp },
    /// The target covers everything that a reader may have seen.
    Frozen { since: Timestamp },
}

#[derive(Debug)]
struct Swap {
    /// The table of the current version.
    replaced: String,
    target: Target,
    state: SwapState,
}

/// A tenant's swaps that are under way, by the tables of their next versions.
#[derive(Debug, Default)]
pub struct Swaps(BTreeMap<String, Swap>);

impl Swaps {
    pub(super) fn next_tables(&self) -> impl Iterator<Item = String> {
        self.0.keys().cloned()
    }

    /// Begins to end a swap that is complete, cancelled or overdue.
    pub(super) fn review(&mut self, now: Timestamp, next: &str, catalog: &Catalog) -> Option<Command<'static>> {
        let is_wanted = catalog.owner_of(next).is_some_and(|table| {
            table.state() == TableState::Rebuilding && table.next.as_ref().is_some_and(|version| version.table == next)
        });
        if !is_wanted {
            return self.end(next);
        }

        match self.0.get(next)?.state {
            // A swap that was written with an unknown outcome must not take effect after the table has thawed.
            SwapState::Frozen { since } if now.since_ms(since) > FROZEN_MS_MAX => Some(Command::AwaitWrites),
            _ => None,
        }
    }

    pub(super) fn end(&mut self, next: &str) -> Option<Command<'static>> {
        self.0.remove(next).map(|swap| Command::Thaw(swap.replaced))
    }
}

/// A materialized table whose next version has rows and no error.
pub(super) struct Rebuild<'a> {
    listing: &'a Listing,
    name: &'a str,
    table: &'a Materialized,
    next: &'a TableVersion,
    /// The table of the next version, and its newest checkpoint.
    built: &'a ListedTable,
    checkpoint: &'a TableCheckpoint,
}

impl<'a> Rebuild<'a> {
    pub(super) fn all(listing: &'a Listing) -> impl Iterator<Item = Self> {
        listing.catalog.materialized_tables().filter_map(move |(name, table)| {
            let next = table.next.as_ref().filter(|next| next.error.is_none())?;
            let built = listing.tables.get(&next.table)?;
            Some(Self { listing, name, table, next, built, checkpoint: built.checkpoint.as_ref()? })
        })
    }

    pub(super) fn begin(&self) -> Option<Command<'a>> {
        // Without the record of its job the query has to be planned again, which only a swap is worth.
        if self.built.job.is_none() && self.table.state() != TableState::Rebuilding {
            return None;
        }

        match self.next.input_check {
            // Input may have expired while the job waited for slots.
            InputCheck::Pending => Some(Command::CheckReplay { next: self.next, current: &self.table.current }),
            InputCheck::Passed => self.after_input_check(),
        }
    }

    fn after_input_check(&self) -> Option<Command<'a>> {
        match self.table.state() {
            TableState::Rebuilding => Some(Command::DescribeSources(self.next)),
            TableState::Serving | TableState::Held | TableState::RebuildFailed | TableState::Suspended => None,
        }
    }

    pub(super) fn resume(
        &self,
        now: Timestamp,
        input: Input,
        swaps: &mut Swaps,
        draft: &mut Catalog,
    ) -> Option<Command<'a>> {
        match input {
            Input::Replayable => {
                draft.version_mut(&self.next.table)?.input_check = InputCheck::Passed;
                self.after_input_check()
            }
            Input::Refused(why) => {
                draft.version_mut(&self.next.table)?.error = Some(why);
                None
            }
            // A job that has stopped before the end of its input would leave the table stale.
            Input::Sources { is_unbounded: true, .. } if self.built.running().is_none() => None,
            input => match swaps.0.get_mut(&self.next.table) {
                Some(swap) => self.advance_swap(now, input, swap, draft),
                None => self.start_swap(input, swaps),
            },
        }
    }

    fn start_swap(&self, input: Input, swaps: &mut Swaps) -> Option<Command<'a>> {
        let current = &self.table.current.table;
        match input {
            Input::Sources { can_be_idle, .. } => {
                // A quiet source holds back the new job's windows until it counts as idle there too.
                let ahead = if can_be_idle { self.listing.running(current) } else { None };
                Some(Command::ReadTarget { next: self.next, watermark_of: ahead.map(|job| job.submission.id) })
            }
            Input::Target(target) => {
                let swap = Swap { replaced: current.clone(), target, state: SwapState::CatchingUp };
                swaps.0.insert(self.next.table.clone(), swap);
                None
            }
            _ => None,
        }
    }

    fn advance_swap(&self, now: Timestamp, input: Input, swap: &mut Swap, draft: &mut Catalog) -> Option<Command<'a>> {
        match (swap.state, input) {
            (_, Input::Sources { .. }) => Some(self.check_progress(swap)),
            (_, Input::Behind) => self.refresh_checkpoint(now),

            (SwapState::CatchingUp, Input::Reached) => self.settle(now, now, swap),
            (SwapState::Settling { since }, Input::Reached) => self.settle(now, since, swap),

            (SwapState::Freezing { .. }, Input::Frozen) => {
                Some(Command::ReadTarget { next: self.next, watermark_of: None })
            }
            (SwapState::Freezing { .. }, Input::Target(target)) => {
                swap.target.ends = target.ends;
                swap.state = SwapState::Frozen { since: now };
                Some(Command::RequestCheckpoint(self.checkpoint.job))
            }
            (SwapState::Freezing { settling_since }, Input::Failed) => {
                swap.state = SwapState::Settling { since: settling_since };
                Some(Command::Thaw(swap.replaced.clone()))
            }

            // The table stays frozen until a later pass finds the swap in the stored catalog.
            (SwapState::Frozen { .. }, Input::Reached) => {
                draft.swap(self.name, now);
                None
            }
            _ => None,
        }
    }

    fn check_progress(&self, swap: &Swap) -> Command<'a> {
        let mut target = swap.target.clone();
        if self.built.is_final {
            // A job that has ended reports no watermark.
            target.watermark = None;
        }
        Command::CheckProgress { next: self.next, checkpoint: self.checkpoint, target }
    }

    fn settle(&self, now: Timestamp, since: Timestamp, swap: &mut Swap) -> Option<Command<'a>> {
        if swap.target.watermark.is_some() && now.since_ms(since) < IDLE_MARGIN_MS {
            swap.state = SwapState::Settling { since };
            return self.refresh_checkpoint(now);
        }

        swap.state = SwapState::Freezing { settling_since: since };
        Some(Command::Freeze(&self.table.current.table))
    }

    fn refresh_checkpoint(&self, now: Timestamp) -> Option<Command<'a>> {
        let is_stale = now.since_ms(self.checkpoint.pointer.completed_at) > CHECKPOINT_INTERVAL_MS;
        is_stale.then_some(Command::RequestCheckpoint(self.checkpoint.job))
    }
}
