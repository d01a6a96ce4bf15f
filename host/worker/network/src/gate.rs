//! The receiving end: one queue for all channels that a task reads.
//!
//! Invariant: items of a blocked channel are set aside with their credit, so that the producer has to wait once the
//! channel is full. After the channel is unblocked, they are returned first, in order.

use std::collections::VecDeque;
use std::sync::Arc;

use millrace_protocol::ChannelId;
use millrace_types::CheckpointId;
use tokio::sync::Semaphore;
use tokio::sync::mpsc::{self, Receiver};

use crate::capture::{Capture, CaptureError, InFlight};
use crate::channel::{Arrival, Queued};
use crate::error::{ExchangeError, GateError};
use crate::exchange::Exchange;
use crate::item::{ARRIVALS_MAX, Item};
use crate::priority::{Announced, Priority};

/// An item that a gate returns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Received {
    /// The channel's position in the gate.
    pub channel: usize,
    pub item: Item,
}

/// The channels that a task reads. The senders' credits bound the gate's queue.
#[derive(Debug)]
pub struct Gate {
    ids: Vec<ChannelId>,
    queue: Receiver<Queued>,
    /// Number of channels that have not ended.
    open: usize,
    blocked: Vec<bool>,
    /// Entries taken from the queue but not returned yet, in the order of arrival. Credits bound their number.
    aside: VecDeque<Queued>,
    /// Whether `aside` may contain an entry of an unblocked channel.
    aside_may_go: bool,
    priority: Arc<Priority>,
    capture: Option<Capture>,
    /// One permit for each connected producer.
    connected: Arc<Semaphore>,
    exchange: Exchange,
}

impl Exchange {
    /// Offers the channels to their producers and returns the gate that reads them. A channel's position in `ids` is
    /// its position in the gate. Never waits.
    pub fn open_gate(&self, ids: Vec<ChannelId>) -> Result<Gate, ExchangeError> {
        // The queue has room for every item with a credit, so that queueing never waits.
        let (sender, queue) = mpsc::channel(ids.len().max(1) * ARRIVALS_MAX);
        let connected = Arc::new(Semaphore::new(0));
        let priority = Arc::default();
        self.offer_all(&ids, &sender, &priority, &connected)?;
        Ok(Gate::new(ids, queue, priority, connected, self.clone()))
    }
}

impl Gate {
    fn new(
        ids: Vec<ChannelId>,
        queue: Receiver<Queued>,
        priority: Arc<Priority>,
        connected: Arc<Semaphore>,
        exchange: Exchange,
    ) -> Self {
        let open = ids.len();
        let blocked = vec![false; ids.len()];
        Self {
            ids,
            queue,
            open,
            blocked,
            aside: VecDeque::new(),
            aside_may_go: false,
            priority,
            capture: None,
            connected,
            exchange,
        }
    }

    /// Returns the channels, by position.
    pub fn channels(&self) -> &[ChannelId] {
        &self.ids
    }

    /// Returns the current and the maximum number of queued entries.
    pub fn queued(&self) -> (usize, usize) {
        (self.queue.len() + self.aside.len(), self.queue.max_capacity())
    }

    /// Waits until all producers are connected, at most the connect timeout. Cancel-safe.
    pub async fn connected(&self) -> Result<(), ExchangeError> {
        let channels = u32::try_from(self.ids.len()).unwrap_or(u32::MAX);
        let all = self.connected.acquire_many(channels);
        let timeout = self.exchange.connect_timeout();
        match tokio::time::timeout(timeout, all).await {
            Ok(_) => Ok(()),
            Err(_) => match self.exchange.first_unmet(&self.ids) {
                Some(channel) => Err(ExchangeError::TimedOut { channel, waited: timeout }),
                // The last producer connected just as the timeout expired.
                None => Ok(()),
            },
        }
    }

    /// Returns the next item of an unblocked channel, in the order of arrival, and releases the item's credit. Reports
    /// a lost producer even if its channel is blocked. Cancel-safe.
    ///
    /// Returns `None` after all channels have ended. Also returns `None` while a finished capture waits for
    /// [`Self::take_capture`], because there may be no further item to wake the task.
    pub async fn recv(&mut self) -> Result<Option<Received>, GateError> {
        if self.open == 0 {
            return Ok(None);
        }
        loop {
            if let Some(received) = self.next_buffered()? {
                return Ok(Some(received));
            }
            if self.capture.as_ref().is_some_and(Capture::is_over) {
                return Ok(None);
            }
            match self.queue.recv().await {
                Some(queued) if self.capture.is_some() => self.capture(queued),
                Some(queued) if self.holds_back(&queued) => self.aside.push_back(queued),
                Some(queued) => return self.take(queued).map(Some),
                // All producers have ended, and the remaining items belong to blocked channels.
                None if self.open > 0 => std::future::pending().await,
                None => return Ok(None),
            }
        }
    }

    /// Returns the next item if there is one, without waiting.
    pub fn try_recv(&mut self) -> Result<Option<Received>, GateError> {
        loop {
            if let Some(received) = self.next_buffered()? {
                return Ok(Some(received));
            }
            match self.queue.try_recv() {
                Ok(queued) if self.capture.is_some() => self.capture(queued),
                Ok(queued) if self.holds_back(&queued) => self.aside.push_back(queued),
                Ok(queued) => return self.take(queued).map(Some),
                Err(_) => return Ok(None),
            }
        }
    }

    /// Holds back a channel's items until [`Self::unblock_all`]. The other channels continue.
    ///
    /// # Panics
    /// If there is no such channel.
    pub fn block(&mut self, channel: usize) {
        self.blocked[channel] = true;
    }

    /// Unblocks all channels. Items that were set aside come first.
    pub fn unblock_all(&mut self) {
        self.blocked.fill(false);
        self.aside_may_go = !self.aside.is_empty();
    }

    /// Starts to capture in-flight data for a snapshot that is taken now. Each of these channels is captured up to the
    /// checkpoint's barrier or the channel's end. Queued items are captured at once, and later items before the task
    /// gets them. Drops an incomplete capture of an older checkpoint, and returns that checkpoint's id.
    ///
    /// # Panics
    /// If there is no such channel.
    pub fn begin_capture(
        &mut self,
        checkpoint: CheckpointId,
        channels: &[usize],
        bytes_max: usize,
    ) -> Option<CheckpointId> {
        let capture = Capture::new(checkpoint, channels, self.ids.len(), bytes_max);
        let dropped = self.capture.replace(capture).map(|capture| capture.checkpoint);
        for queued in std::mem::take(&mut self.aside) {
            self.capture(queued);
        }
        self.scan_queue();
        dropped
    }

    /// Returns the captured batches once all barriers have arrived, or an error if the capture failed. Call this before
    /// each wait for input.
    pub fn take_capture(&mut self) -> Option<(CheckpointId, Result<Vec<InFlight>, CaptureError>)> {
        self.scan_queue();
        let capture = self.capture.take_if(|capture| capture.is_over())?;
        Some((capture.checkpoint, capture.finish()))
    }

    /// Drops the capture of an aborted checkpoint.
    pub fn abandon_capture(&mut self, checkpoint: CheckpointId) {
        self.capture.take_if(|capture| capture.checkpoint == checkpoint);
    }

    fn scan_queue(&mut self) {
        while self.capture.is_some()
            && let Ok(queued) = self.queue.try_recv()
        {
            self.capture(queued);
        }
    }

    /// Captures an entry and sets it aside. The capture's own barriers are dropped: they are no longer needed.
    fn capture(&mut self, queued: Queued) {
        if let (Arrival::Item(item), Some(capture)) = (&queued.arrival, &mut self.capture)
            && capture.see(queued.channel as usize, item)
        {
            return;
        }
        self.aside.push_back(queued);
        self.aside_may_go = true;
    }

    /// Returns an announced barrier, or else the next entry that was set aside.
    fn next_buffered(&mut self) -> Result<Option<Received>, GateError> {
        if let Some(Announced { channel, barrier, overtaking }) = self.priority.take() {
            let item = Item::Announced { barrier, overtaking };
            return Ok(Some(Received { channel: channel as usize, item }));
        }
        self.scan_queue();
        self.pop_aside().map(|queued| self.take(queued)).transpose()
    }

    /// Returns the number of entries that were set aside.
    pub fn aside(&self) -> usize {
        self.aside.len()
    }

    fn holds_back(&self, queued: &Queued) -> bool {
        self.blocked[queued.channel as usize] && matches!(queued.arrival, Arrival::Item(_))
    }

    /// Removes the first entry that was set aside and whose channel is not blocked.
    fn pop_aside(&mut self) -> Option<Queued> {
        if !self.aside_may_go {
            return None;
        }
        let at = self.aside.iter().position(|queued| !self.holds_back(queued));
        self.aside_may_go = at.is_some();
        self.aside.remove(at?)
    }

    /// Returns whether all channels have ended and everything was taken.
    pub fn is_finished(&self) -> bool {
        self.open == 0
    }

    fn take(&mut self, queued: Queued) -> Result<Received, GateError> {
        let Queued { channel, arrival, credit } = queued;
        drop(credit);
        let channel = channel as usize;
        match arrival {
            Arrival::Item(item) => {
                self.open -= usize::from(item == Item::EndOfInput);
                Ok(Received { channel, item })
            }
            Arrival::Gone(cause) => Err(GateError::ProducerGone { channel: self.ids[channel], cause }),
        }
    }
}

impl Drop for Gate {
    fn drop(&mut self) {
        self.exchange.withdraw(&self.ids);
    }
}

#[cfg(test)]
mod tests;
