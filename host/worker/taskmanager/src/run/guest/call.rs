//! A call of an operator in which user code may run, as a value that can be repeated.

use bytes::Bytes;
use millrace_sandbox::{GuestError, OperatorHost, OperatorInstance, Polled};
use millrace_types::{EventTime, NodeId, TimerClock};
use millrace_wire::{BatchView, Row};

#[derive(Clone)]
pub(super) enum Call {
    Process {
        port: u32,
        batch: BatchView,
    },
    /// Records that an output port has deferred, and that still need their keys or their format.
    CompleteRows {
        port: u32,
        batch: BatchView,
    },
    Poll {
        split: Bytes,
        offset: Bytes,
        max_bytes: u32,
    },
    Watermark(EventTime),
    Timers {
        clock: TimerClock,
        watermark: EventTime,
        due: BatchView,
    },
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
            Self::CompleteRows { port, batch } => {
                Box::pin(instance.complete_rows(node, *port, batch.as_bytes())).await?
            }
            Self::Poll { split, offset, max_bytes } => {
                return instance.poll(node, split, offset, *max_bytes).await.map(Some);
            }
            Self::Watermark(timestamp) => instance.watermark(node, *timestamp).await?,
            Self::Timers { clock, watermark, due } => instance.timers(node, *clock, *watermark, due.as_bytes()).await?,
            Self::Finish => instance.finish(node).await?,
        }
        Ok(None)
    }

    /// Returns the records that it delivers.
    pub const fn batch(&self) -> Option<&BatchView> {
        match self {
            Self::Process { batch, .. } | Self::CompleteRows { batch, .. } => Some(batch),
            _ => None,
        }
    }

    /// Returns the same call with other records.
    pub fn with(&self, records: BatchView) -> Self {
        let mut call = self.clone();
        if let Self::Process { batch, .. } | Self::CompleteRows { batch, .. } = &mut call {
            *batch = records;
        }
        call
    }

    pub fn rows(&self) -> usize {
        self.batch().map_or(0, BatchView::len)
    }

    pub fn row(&self, at: usize) -> Option<Row<'_>> {
        self.batch().filter(|batch| at < batch.len()).map(|batch| batch.row(at))
    }
}
