//! A call of an operator in which user code may run, as a value that can be repeated.

use std::ops::Range;

use bytes::Bytes;
use millrace_sandbox::{GuestError, OperatorHost, OperatorInstance, Polled};
use millrace_types::{EventTime, Failure, NodeId, TimerClock};
use millrace_wire::{BatchBuilder, BatchView, Row};

/// An input of an operator that can be passed in smaller parts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum InputKind {
    Records { port: u32 },
    Timers,
    Polls,
}

/// How a call has ended, unless it has failed the task. A poll has a result.
pub(super) enum Outcome {
    Done(Option<Polled>),
    /// It has failed, and the search for a bad record has completed it.
    Searched(Option<Polled>),
    /// It has failed without any effect. The caller has to offer the same input again.
    Undone(Box<Failure>),
}

/// Returns some consecutive rows of a batch.
pub(super) fn part_of(batch: &BatchView, rows: Range<usize>) -> BatchView {
    if rows.len() == batch.len() {
        return batch.clone();
    }

    let mut part = BatchBuilder::new(batch.flags());
    rows.for_each(|row| part.push_encoded(batch.row(row).bytes));
    part.finish_view()
}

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

    /// Returns the input that it passes and how much of it, unless that is nothing.
    pub fn input(&self) -> Option<(InputKind, usize)> {
        let (kind, size) = match self {
            Self::Process { port, batch } => (InputKind::Records { port: *port }, batch.len()),
            Self::Timers { due, .. } => (InputKind::Timers, due.len()),
            Self::Poll { max_bytes, .. } => (InputKind::Polls, *max_bytes as usize),
            Self::CompleteRows { .. } | Self::Watermark(_) | Self::Finish => return None,
        };
        (size > 0).then_some((kind, size))
    }

    pub fn size(&self) -> usize {
        self.input().map_or(0, |(_, size)| size)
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
