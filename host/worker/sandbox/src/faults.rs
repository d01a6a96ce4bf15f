//! Counts of guests' failures in a process.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::error::GuestErrorKind;

/// Numbers of guests' failures since the process started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct GuestFaults {
    /// Traps, panics, stack overflows and refused memory.
    pub traps: u64,
    /// Calls that ran or were blocked for too long.
    pub deadlines_exceeded: u64,
}

#[derive(Debug, Default)]
pub(crate) struct FaultCounts {
    traps: AtomicU64,
    deadlines_exceeded: AtomicU64,
}

impl FaultCounts {
    pub(crate) fn count(&self, kind: GuestErrorKind) {
        let counter = match kind {
            GuestErrorKind::Trap
            | GuestErrorKind::Panic
            | GuestErrorKind::Stack
            | GuestErrorKind::Memory
            | GuestErrorKind::MissingImport => &self.traps,
            GuestErrorKind::Deadline | GuestErrorKind::Blocked | GuestErrorKind::Unanswered => &self.deadlines_exceeded,
            _ => return,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn current(&self) -> GuestFaults {
        GuestFaults {
            traps: self.traps.load(Ordering::Relaxed),
            deadlines_exceeded: self.deadlines_exceeded.load(Ordering::Relaxed),
        }
    }
}
