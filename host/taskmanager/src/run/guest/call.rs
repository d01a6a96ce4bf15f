//! A call of an operator in which user code may run, as a value that can be repeated.

use bytes::Bytes;
use millrace_sandbox::{GuestError, OperatorHost, OperatorInstance, Polled};
use millrace_types::{EventTime, NodeId, TimerClock};
use millrace_wire::{BatchView, Row};

#[derive(Clone)]
pub(super) enum Call {
    Process { port: u32, batch: BatchView },
    Poll { split: Bytes, offset: Bytes, max_bytes: u32 },
    Watermark(EventTime),
    Timers { clock: TimerClock, watermark: EventTime, due: BatchView },
    Finish,
}

impl Call {
    pub async fn make(
        &self,
        instance: &mut OperatorInstance<impl OperatorHost>,
        node: NodeId,
    ) -> Result<Option<Polled>, GuestError> {
        match self {
            Self::Process { port, batch } => instance.process(node, *port, batch.as_bytes()).await?,
            Self::Poll { split, offset, max_bytes } => {
                return instance.poll(node, split, offset, *max_bytes).await.map(Some);
            }
            Self::Watermark(timestamp) => instance.watermark(node, *timestamp).await?,
            Self::Timers { clock, watermark, due } => instance.timers(node, *clock, *watermark, due.as_bytes()).await?,
            Self::Finish => instance.finish(node).await?,
        }
        Ok(None)
    }

    /// Returns the number of records that it delivers.
    pub fn rows(&self) -> usize {
        if let Self::Process { batch, .. } = self { batch.len() } else { 0 }
    }

    /// Returns one of these records, and its port.
    pub fn row(&self, at: usize) -> Option<(u32, Row<'_>)> {
        match self {
            Self::Process { port, batch } if at < batch.len() => Some((*port, batch.row(at))),
            _ => None,
        }
    }
}
