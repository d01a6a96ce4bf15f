//! What a careful call has done besides changing state. It is held back until the call has succeeded.

use millrace_types::{Accumulated, EventTime, Failure, FailureKind, NodeId, TimerClock};
use millrace_wire::BatchView;

/// Maximum size of a call's effects without their batches, in bytes. The limit on a call's output bounds those.
const BYTES_MAX: usize = 64 * 1024 * 1024;

pub(crate) enum Effect {
    Rows { port: u32, batch: BatchView },
    Watermark(EventTime),
    Timers { clock: TimerClock, changes: BatchView },
    Accumulated { name: String, added: Accumulated },
}

#[derive(Default)]
pub(crate) struct HeldEffects {
    pub in_order: Vec<(NodeId, Effect)>,
    bytes: usize,
}

impl HeldEffects {
    pub fn push(&mut self, node: NodeId, effect: Effect) -> Result<(), Failure> {
        self.bytes += size_of::<Effect>() + if let Effect::Accumulated { name, .. } = &effect { name.len() } else { 0 };
        if self.bytes > BYTES_MAX {
            let message = format!(
                "one guest call made {} host calls, too many to buffer while checking for failed records",
                self.in_order.len()
            );
            return Err(Failure::new(FailureKind::OutputLimit, message).with_remedy("look for an infinite loop"));
        }
        self.in_order.push((node, effect));
        Ok(())
    }
}
