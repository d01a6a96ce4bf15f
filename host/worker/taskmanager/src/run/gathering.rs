//! Joins the queued batches of an input, for a program or a sink whose calls have a high fixed cost.
//!
//! Invariant: records overtake nothing but watermarks, which cannot make a record late.

use std::time::Duration;

use millrace_network::{Gate, GateError, Item, Received};
use millrace_wire::{BatchBuilder, BatchView};
use tokio::time::{Instant, timeout_at};

use crate::run::guest::Demand;

/// A backlog has ended if its producers send nothing for this long.
pub(crate) const PAUSE_MAX: Duration = Duration::from_millis(30);

pub(crate) struct Gathered {
    /// Each batch with its channel.
    pub batches: Vec<(usize, BatchView)>,
    /// What the task has to handle after them, in order.
    pub postponed: Vec<Received>,
}

/// Adds further batches of the same input to the first one. `input_of` has the input of each channel. `is_backlog`
/// says whether the first one had to wait for the task.
pub(crate) async fn gather(
    gate: &mut Gate,
    input_of: &[usize],
    (channel, first): (usize, BatchView),
    demand: Demand,
    is_backlog: bool,
) -> Result<Gathered, GateError> {
    let (input, flags) = (input_of[channel], first.flags());
    let until = Instant::now() + demand.wait_max;
    let mut bytes = first.byte_len();
    let mut batches = vec![(channel, first)];
    let mut postponed: Vec<Received> = Vec::new();

    while bytes < demand.wanted_bytes {
        let now = Instant::now();
        let may_wait = now < until;

        // The queue holds only a few batches of a backlog, and its producers need a moment to refill it.
        let mut next = gate.try_recv()?;
        if next.is_none() && may_wait && (is_backlog || batches.len() > 1) {
            next = timeout_at(now + PAUSE_MAX, gate.recv()).await.unwrap_or(Ok(None))?;
        }
        let Some(Received { channel, item }) = next else { break };

        match item {
            Item::Batch(batch) if input_of[channel] == input && batch.flags() == flags => {
                bytes += batch.byte_len();
                batches.push((channel, batch));
            }
            Item::Watermark(_) if may_wait => {
                postponed.retain(|earlier| earlier.channel != channel);
                postponed.push(Received { channel, item });
            }
            item => {
                postponed.push(Received { channel, item });
                break;
            }
        }
    }
    Ok(Gathered { batches, postponed })
}

/// Joins batches that have the same flags.
pub(crate) fn join<'a>(first: &BatchView, rest: impl ExactSizeIterator<Item = &'a BatchView>) -> BatchView {
    if rest.len() == 0 {
        return first.clone();
    }

    let mut joined = BatchBuilder::new(first.flags());
    joined.append(first);
    rest.for_each(|batch| joined.append(batch));
    joined.finish_view()
}
