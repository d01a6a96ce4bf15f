//! A join's event-time progress in the state of releases up to 0.4.
//!
//! Their snapshots have no watermarks, so joins with a late output stored the time of the latest timer that had fired.
//! That time still decides what is late when such a snapshot is restored. It no longer advances.

use std::cell::Cell;

use crate::error::Result;
use crate::state::{OperatorListState, States};

/// The latest time that any subtask has stored.
pub(crate) struct Passed {
    times: OperatorListState<i64>,
    until: Cell<Option<i64>>,
}

impl Passed {
    pub fn open(states: &mut States) -> Result<Self> {
        Ok(Self { times: states.union_list("passed")?, until: Cell::new(None) })
    }

    /// Returns the time; `i64::MIN` if none is stored.
    #[inline]
    pub fn until(&self) -> Result<i64> {
        match self.until.get() {
            Some(until) => Ok(until),
            None => self.read(),
        }
    }

    #[cold]
    fn read(&self) -> Result<i64> {
        let until = self.times.with(|times| times.iter().copied().max())?.unwrap_or(i64::MIN);
        if until > i64::MIN {
            // Each restore would otherwise multiply the list's length by the parallelism.
            self.times.update(vec![until])?;
        }
        self.until.set(Some(until));
        Ok(until)
    }
}
