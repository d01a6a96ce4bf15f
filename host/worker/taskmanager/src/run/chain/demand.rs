//! Tells a task how much input the guests of its chain should get at a time.

use super::Chain;
use crate::run::guest::Demand;
use crate::run::segment::Segment;
use crate::run::slow_start::SlowStart;

impl Chain {
    pub(crate) fn demand(&mut self) -> Demand {
        self.segments.iter_mut().map(Segment::demand).fold(Demand::ANY, Demand::and)
    }

    /// Returns a slow start if a connector feeds a program, whether that runs in this task or after a key exchange.
    pub(crate) fn slow_start(&self) -> Option<SlowStart> {
        let [Segment::Source(source), rest @ ..] = &self.segments[..] else { return None };
        let deadline = rest.iter().find_map(|segment| match segment {
            Segment::Guest(guest) if guest.plan().is_program() => Some(guest.plan().deadline()),
            _ => None,
        })?;

        (!source.outlet.is_unbuffered()).then(|| SlowStart::new(deadline, !self.generators.is_empty()))
    }

    /// Returns whether a program has run in this task, so that [`Self::demand`] reflects its speed.
    pub(crate) fn has_run_program(&self) -> bool {
        self.segments.iter().any(|segment| matches!(segment, Segment::Guest(guest) if guest.has_run_program()))
    }

    /// Lowers the target size of the batches for other tasks.
    pub(crate) fn limit_batch_bytes(&mut self, bytes: u32) {
        for outlet in self.segments.iter_mut().filter_map(Segment::outlet) {
            outlet.limit_batch_bytes(bytes);
        }
    }
}
