//! Periodic watermarks: operators are asked for them even while no records arrive.

use millrace_types::{EventTime, MAX_EVENT_TIME, MIN_EVENT_TIME, TimerClock};
use tokio::time::Instant;

use super::Chain;
use crate::run::shared::TaskError;

impl Chain {
    /// Asks the operators that are due for a watermark, for each of their splits.
    pub(super) async fn ask_for_watermarks(&mut self, now: Instant) -> Result<(), TaskError> {
        for (split, node) in self.generators.take_asked(now) {
            if self.progress.output_watermark(node) == Some(MAX_EVENT_TIME) {
                continue;
            }
            if self.generators.current() != Some(split) {
                self.turn(split).await?;
            }
            let watermark: EventTime = self.progress.input_watermark(node).unwrap_or(MIN_EVENT_TIME);
            let guest = self.segment(node)?.guest()?;
            guest.timers(node, TimerClock::ProcessingTime, watermark, &[]).await?;
            // A periodic watermark does not count as activity: the operator may still become idle.
            guest.host().outlet.take_emitters();
            self.settle().await?;
        }
        Ok(())
    }
}
