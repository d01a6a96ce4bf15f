//! A join's event-time progress, kept in state so that it survives a restore.
//!
//! The watermark is not part of the state, so a restore resets it. A late record would then seem on time, although its
//! partners are gone. It would reach neither the results nor the late output. To prevent this, joins with a late output
//! store the time of the latest timer that has fired.

use std::cell::Cell;

use crate::error::Result;
use crate::state::{OperatorListState, States};

/// The time of the latest timer that has fired. After a restore, it starts at the maximum over all subtasks.
pub(crate) struct Passed {
    times: OperatorListState<i64>,
    until: Cell<Option<i64>>,
}

impl Passed {
    pub fn open(states: &mut States) -> Result<Self> {
        Ok(Self { times: states.union_list("passed")?, until: Cell::new(None) })
    }

    /// Returns the time; `i64::MIN` if no timer has fired.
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
        self.until.set(Some(until));
        Ok(until)
    }

    /// Notes the time of a timer that fires. Ignores the timers that fire early, at the end of all input or when a
    /// savepoint drains the job.
    pub fn fired(&self, timestamp: i64, watermark: i64) -> Result<()> {
        if watermark == i64::MAX || timestamp <= self.until()? {
            return Ok(());
        }
        self.until.set(Some(timestamp));
        self.times.update(vec![timestamp])
    }
}
