//! Stores keyed entries: in memory, or in a scratch file with a buffer.

pub(crate) mod arena;
pub(crate) mod batches;
pub(crate) mod body;
pub(crate) mod buffer;
mod disk;
pub(crate) mod entries;
pub(crate) mod log;
pub(crate) mod scratch;
mod sort;
pub(crate) mod table;

use std::path::Path;
use std::sync::Arc;

use millrace_wire::{BatchView, Change};

use crate::address::Space;
use crate::error::Refusal;
use crate::expiry::Sweep;
use crate::limits::StateLimits;
use body::Body;
use buffer::Buffer;
use entries::Entries;
use scratch::ScratchStore;
use table::{Growth, ScanRange, Table};

/// The tables of all keyed states, by number.
#[derive(Debug)]
pub(crate) enum Store {
    Memory(Vec<Table>),
    Scratch(Box<ScratchStore>),
}

impl Store {
    /// Adds a table and returns its number.
    pub(crate) fn add(&mut self, space: Space) -> usize {
        match self {
            Self::Memory(tables) => {
                tables.push(Table::new(space));
                tables.len() - 1
            }
            Self::Scratch(store) => store.add(space),
        }
    }

    /// Calls `show` with a value.
    pub(crate) fn get<R>(
        &mut self,
        table: usize,
        slot: usize,
        key: &[u8],
        show: impl FnOnce(Option<&[u8]>) -> R,
    ) -> Result<R, Refusal> {
        match self {
            Self::Memory(tables) => Ok(show(tables.get_mut(table).and_then(|table| table.get(slot, key)))),
            Self::Scratch(store) => store.get(table, slot, key, show),
        }
    }

    /// Visits entries in order until `visit` returns false.
    pub(crate) fn scan(
        &mut self,
        table: usize,
        range: ScanRange<'_>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), Refusal> {
        match self {
            Self::Memory(tables) => {
                if let Some(table) = tables.get_mut(table) {
                    table.scan(range.slots, range.prefix, range.after, visit);
                }
                Ok(())
            }
            Self::Scratch(store) => store.scan(table, range, visit),
        }
    }

    /// See [`Table::log`].
    pub(crate) fn log(
        &mut self,
        table: usize,
        changes: &BatchView,
        limits: &StateLimits,
    ) -> Result<Option<Growth>, Refusal> {
        match self {
            Self::Memory(tables) => tables.get_mut(table).map_or(Ok(None), |table| table.log(changes, limits)),
            Self::Scratch(_) => Ok(None),
        }
    }

    /// Applies a change.
    #[inline(always)]
    pub(crate) fn change(
        &mut self,
        table: usize,
        slot: usize,
        key: &[u8],
        change: Change<'_>,
        limits: &StateLimits,
        tracked: bool,
    ) -> Result<Growth, Refusal> {
        match self {
            Self::Memory(tables) => match tables.get_mut(table) {
                Some(table) => table.change(slot, key, change, limits, tracked),
                None => Ok(Growth::default()),
            },
            // Entries on disk have a limit of their own.
            Self::Scratch(store) => store.change(table, slot, key, change, limits).map(|()| Growth::default()),
        }
    }

    /// Drops replaced entries until the backend's size is at most `bytes_max`, and returns the new size. If the result
    /// exceeds `bytes_max`, it is the exact size of the live entries.
    #[cold]
    pub(crate) fn shrink(&mut self, total_bytes: u64, bytes_max: u64) -> u64 {
        let Self::Memory(tables) = self else { return total_bytes };
        let compacted = tables.iter_mut().fold(total_bytes, |total, table| table.compact(total, bytes_max));
        if compacted <= bytes_max {
            return compacted;
        }
        tables.iter_mut().map(Table::settle_accounts).fold(Growth::default(), Growth::and).applied_to(compacted)
    }

    /// Returns the size change that reads have caused since the last write. The total does not include it yet.
    pub(crate) fn owed(&self) -> Growth {
        match self {
            Self::Memory(tables) => tables.iter().map(Table::owed).fold(Growth::default(), Growth::and),
            Self::Scratch(_) => Growth::default(),
        }
    }

    /// Freezes the changes since the last freeze, for [`Self::changes`].
    pub(crate) fn freeze(&mut self) -> Result<Frozen, Refusal> {
        match self {
            Self::Memory(_) => Ok(Frozen(None)),
            Self::Scratch(store) => store.freeze().map(Frozen),
        }
    }

    /// Takes the changes of `tables`, if any. A table's index in `tables` becomes its state number in the body.
    pub(crate) fn changes(&mut self, frozen: &Frozen, tables: &[usize]) -> Option<Body> {
        match self {
            Self::Memory(all) => {
                let mut merges = Vec::new();
                let states: Vec<_> = tables.iter().map(|table| all[*table].take_changes(&mut merges)).collect();
                (!states.iter().all(Entries::is_empty)).then_some(Body::Memory { states, merges })
            }
            Self::Scratch(_) => {
                let buffer = frozen.0.clone()?;
                let changed = tables.iter().any(|table| buffer.table(*table).next().is_some());
                changed.then(|| Body::Buffered { buffer, tables: tables.to_vec() })
            }
        }
    }

    /// Takes a snapshot of `tables`. A table's index in `tables` becomes its state number in the body. Freeze the
    /// changes first.
    pub(crate) fn snapshot(&mut self, tables: &[usize]) -> Result<Body, Refusal> {
        match self {
            Self::Memory(all) => {
                let states = tables.iter().map(|table| all[*table].copy()).collect();
                Ok(Body::Memory { states, merges: Vec::new() })
            }
            Self::Scratch(store) => {
                let picture = store.take_picture()?;
                Ok(Body::Stored { picture, tables: tables.to_vec() })
            }
        }
    }

    /// Forgets which entries have changed. Does nothing for a scratch store, whose buffer must be frozen instead.
    pub(crate) fn forget_changes(&mut self) {
        match self {
            Self::Memory(tables) => tables.iter_mut().for_each(Table::forget_changes),
            Self::Scratch(_) => {}
        }
    }

    /// Returns whether the scratch store's buffer is full.
    pub(crate) fn overflows(&self) -> bool {
        match self {
            Self::Memory(_) => false,
            Self::Scratch(store) => store.is_full(),
        }
    }

    /// Returns the folder for segments that are cut from frozen changes; `None`: changes are never frozen.
    pub(crate) fn scratch_folder(&self) -> Option<&Path> {
        match self {
            Self::Memory(_) => None,
            Self::Scratch(store) => Some(store.folder()),
        }
    }

    /// Continues to drop expired entries of a table. Returns false if the sweep's budget ran out before the table's
    /// end.
    pub(crate) fn sweep(&mut self, table: usize, sweep: &mut Sweep) -> Result<bool, Refusal> {
        match self {
            Self::Memory(tables) => Ok(tables.get_mut(table).is_none_or(|table| table.sweep(sweep))),
            Self::Scratch(store) => store.sweep(table, sweep),
        }
    }

    /// Does some of the deferred work, after a call with `changed` changes.
    pub(crate) fn settle(&mut self, changed: usize) -> Result<(), Refusal> {
        match self {
            Self::Memory(_) => Ok(()),
            Self::Scratch(store) => store.move_some(changed),
        }
    }
}

/// The frozen changes of a scratch store. Empty for an in-memory store, which copies its changes one by one.
pub(crate) struct Frozen(Option<Arc<Buffer>>);
