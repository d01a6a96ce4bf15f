//! The sending end of a channel.

use std::sync::Arc;

use millrace_protocol::ChannelId;
use millrace_types::{Alignment, Barrier};
use tokio::sync::mpsc::Sender;

use crate::budget::Buffers;
use crate::credit::{Credit, CreditSources, Credits};
use crate::error::{Cause, ChannelClosed};
use crate::item::Item;
use crate::plane::outgoing::RemoteLink;
use crate::priority::{Announced, Priority};

/// An entry of a gate's queue.
#[derive(Debug)]
pub(crate) enum Arrival {
    Item(Item),
    /// The producer is gone.
    Gone(Cause),
}

/// An arrival with the channel's position in its gate. Dropping it returns the credit.
#[derive(Debug)]
pub(crate) struct Queued {
    pub channel: u32,
    pub arrival: Arrival,
    pub credit: Option<Credit>,
}

/// The connection to a gate of this process.
#[derive(Debug)]
struct LocalLink {
    position: u32,
    queue: Sender<Queued>,
    priority: Arc<Priority>,
}

impl LocalLink {
    /// Never waits, since the queue has room for every item with a credit. Fails only if the gate is gone.
    fn put(&self, arrival: Arrival, credit: Option<Credit>) -> Result<(), Cause> {
        if let Arrival::Item(Item::Barrier(barrier)) = &arrival
            && matches!(barrier.alignment, Alignment::Unaligned { .. })
        {
            self.announce(barrier, false);
        }
        let queued = Queued { channel: self.position, arrival, credit };
        self.queue.try_send(queued).map_err(|_| Cause::default())
    }

    fn announce(&self, barrier: &Arc<Barrier>, overtaking: bool) {
        self.priority.announce(Announced { channel: self.position, barrier: Arc::clone(barrier), overtaking });
    }

    fn overtake(&self, credit: Credit, barrier: Arc<Barrier>) -> Result<(), Cause> {
        self.announce(&barrier, true);
        self.put(Arrival::Item(Item::Barrier(barrier)), Some(credit))
    }
}

#[derive(Debug)]
enum Link {
    Local(LocalLink),
    Remote(RemoteLink),
}

/// The sending end of a channel. If it is dropped before [`Self::end`], the gate learns that the producer is gone.
#[derive(Debug)]
pub struct ChannelSender {
    id: ChannelId,
    /// For a local gate, the gate's credits. For a remote gate, credits that limit this process's memory.
    credits: Credits,
    link: Link,
    ended: bool,
    pub(crate) buffers: Buffers,
}

impl ChannelSender {
    pub(crate) fn local(
        id: ChannelId,
        position: u32,
        credits: Credits,
        queue: Sender<Queued>,
        priority: Arc<Priority>,
    ) -> Self {
        Self {
            id,
            credits,
            link: Link::Local(LocalLink { position, queue, priority }),
            ended: false,
            buffers: Buffers::Any,
        }
    }

    pub(crate) fn remote(id: ChannelId, credits: Credits, link: RemoteLink) -> Self {
        Self { id, credits, link: Link::Remote(link), ended: false, buffers: Buffers::Any }
    }

    pub fn id(&self) -> ChannelId {
        self.id
    }

    /// Returns the credit to send an item of this size ([`Item::byte_len`]), if it is available at once.
    pub fn try_reserve(&self, bytes: usize) -> Option<Credit> {
        match &self.link {
            Link::Local(_) => self.credits.try_reserve(bytes, self.buffers),
            Link::Remote(link) => {
                let granted = link.try_reserve(bytes, self.buffers)?;
                Some(self.credits.try_reserve(bytes, Buffers::Any)?.with_grant(granted))
            }
        }
    }

    /// Waits for the credit to send an item of this size: this is backpressure. Also returns when the gate is gone,
    /// which [`Self::send`] then reports. Cancel-safe.
    pub async fn reserve(&self, bytes: usize) -> Credit {
        match &self.link {
            Link::Local(_) => self.credits.reserve(bytes, self.buffers).await,
            Link::Remote(link) => {
                let granted = link.reserve(bytes, self.buffers).await;
                self.credits.reserve(bytes, Buffers::Any).await.with_grant(granted)
            }
        }
    }

    /// Sends an item with the credit reserved for its size. Never waits.
    ///
    /// # Errors
    /// If the gate is gone, or the connection to its TaskManager is lost.
    pub fn send(&mut self, credit: Credit, item: Item) -> Result<(), ChannelClosed> {
        self.put(item, Some(credit))
    }

    /// Sends a barrier ahead of the unsent items, and announces it to the gate as overtaking. Needs no item credit and
    /// never waits. Returns `false` without sending if the channel has ended or already holds [`crate::BARRIERS_MAX`]
    /// overtaking barriers.
    ///
    /// # Errors
    /// As [`Self::send`].
    pub fn try_overtake(&mut self, barrier: &Arc<Barrier>) -> Result<bool, ChannelClosed> {
        if self.ended {
            return Ok(false);
        }
        let sent = match &self.link {
            Link::Local(link) => match self.credits.try_reserve_barrier() {
                Some(credit) => link.overtake(credit, Arc::clone(barrier)).map(|()| true),
                None => Ok(false),
            },
            Link::Remote(link) => link.try_overtake(barrier),
        };
        sent.map_err(|cause| ChannelClosed { channel: self.id, cause })
    }

    /// Delivers a barrier that has overtaken items in another process.
    pub(crate) fn overtake(&self, credit: Credit, barrier: Arc<Barrier>) {
        if let Link::Local(link) = &self.link {
            // [`Rights::gate_gone`] reports a lost gate.
            let _ = link.overtake(credit, barrier);
        }
    }

    /// Ends the channel. Never waits.
    ///
    /// # Errors
    /// As [`Self::send`].
    pub fn end(&mut self) -> Result<(), ChannelClosed> {
        self.put(Item::EndOfInput, None)
    }

    fn put(&mut self, item: Item, credit: Option<Credit>) -> Result<(), ChannelClosed> {
        self.ended |= item == Item::EndOfInput;
        let sent = match &self.link {
            Link::Local(link) => link.put(Arrival::Item(item), credit),
            Link::Remote(link) => link.send(item, credit),
        };
        sent.map_err(|cause| ChannelClosed { channel: self.id, cause })
    }

    /// Tells the gate why its producer is gone.
    pub(crate) fn fail(mut self, cause: Cause) {
        if let Link::Local(link) = &self.link {
            self.ended = true;
            // If the gate is gone as well, nobody needs to know.
            let _ = link.put(Arrival::Gone(cause), None);
        }
    }

    /// Returns the credits of a local gate, so that they can be granted to a remote producer.
    pub(crate) fn rights(&self) -> Option<Rights> {
        let Link::Local(link) = &self.link else {
            return None;
        };
        Some(Rights { sources: self.credits.sources(), queue: link.queue.clone() })
    }
}

impl Drop for ChannelSender {
    fn drop(&mut self) {
        if !self.ended {
            match &self.link {
                // If the gate is gone as well, nobody needs to know.
                Link::Local(link) => drop(link.put(Arrival::Gone(Cause::default()), None)),
                Link::Remote(link) => link.gone(),
            }
        }
    }
}

/// The credits that a gate has available for one channel.
#[derive(Debug)]
pub(crate) struct Rights {
    pub sources: CreditSources,
    queue: Sender<Queued>,
}

impl Rights {
    /// Waits until the gate is gone. Cancel-safe.
    pub(crate) async fn gate_gone(&self) {
        self.queue.closed().await;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::tests_support::{channels, keyed_batch, poll_once};
    use crate::{BufferBudget, CHANNEL_ITEMS_MAX, GateError, Received};
    use std::pin::pin;

    #[tokio::test]
    async fn a_channel_holds_so_many_items_and_no_more() {
        let (mut senders, mut gate) = channels(1, &BufferBudget::default()).await;
        let sender = &mut senders[0];
        for n in 0..CHANNEL_ITEMS_MAX {
            let credit = sender.try_reserve(0).unwrap();
            sender.send(credit, Item::Watermark(n as i64)).unwrap();
        }
        assert!(sender.try_reserve(0).is_none());
        {
            let mut waiting = pin!(sender.reserve(0));
            assert!(poll_once(waiting.as_mut()).is_pending());
            assert_eq!(gate.recv().await.unwrap(), Some(Received { channel: 0, item: Item::Watermark(0) }));
            assert!(poll_once(waiting.as_mut()).is_ready());
        }
        // The end needs no credit.
        sender.end().unwrap();
        drop(senders);
        for n in 1..CHANNEL_ITEMS_MAX {
            assert_eq!(gate.recv().await.unwrap().unwrap().item, Item::Watermark(n as i64));
        }
        assert_eq!(gate.recv().await.unwrap().unwrap().item, Item::EndOfInput);
        assert_eq!(gate.recv().await.unwrap(), None);
    }

    #[tokio::test]
    async fn every_channel_gets_a_batch_through_however_little_budget_is_left() {
        let budget = BufferBudget::new(100);
        let (mut senders, mut gate) = channels(2, &budget).await;
        let (first, second) = senders.split_at_mut(1);
        let batch = keyed_batch(&[1], 0, 50);
        let send = |sender: &mut ChannelSender| {
            let credit = sender.try_reserve(batch.byte_len())?;
            sender.send(credit, Item::Batch(batch.clone())).ok()
        };
        // The first channel takes its exclusive credit and then all of the budget.
        while send(&mut first[0]).is_some() {}
        assert!(budget.free_bytes() < batch.byte_len());
        assert!(send(&mut second[0]).is_some(), "its exclusive credit does not depend on the others");
        assert!(send(&mut second[0]).is_none());

        // A waiting sender continues as soon as a batch of its own channel is taken, even with the budget used up.
        let mut waiting = pin!(second[0].reserve(10_000));
        assert!(poll_once(waiting.as_mut()).is_pending());
        while gate.recv().await.unwrap().unwrap().channel == 0 {}
        assert!(poll_once(waiting.as_mut()).is_ready());
    }

    #[tokio::test]
    async fn either_end_learns_that_the_other_is_gone() {
        let budget = BufferBudget::new(1_000);
        let (mut senders, mut gate) = channels(2, &budget).await;
        let batch = keyed_batch(&[1], 0, 200);
        for _ in 0..2 {
            let credit = senders[0].reserve(batch.byte_len()).await;
            senders[0].send(credit, Item::Batch(batch.clone())).unwrap();
        }
        let id = senders[1].id();
        drop(senders.pop());
        assert!(matches!(gate.recv().await.unwrap().unwrap().item, Item::Batch(_)));
        assert!(matches!(gate.recv().await.unwrap().unwrap().item, Item::Batch(_)));
        let gone = GateError::ProducerGone { channel: id, cause: Cause::default() };
        assert_eq!(gate.recv().await.unwrap_err(), gone);

        let credit = senders[0].try_reserve(0).unwrap();
        drop(gate);
        assert!(senders[0].send(credit, Item::Watermark(1)).is_err());
        drop(senders);
        assert_eq!((budget.free_bytes(), budget.live_channels()), (1_000, 0));
    }

    #[tokio::test]
    async fn a_gate_that_is_dropped_wakes_whoever_waits_for_it() {
        let (senders, gate) = channels(1, &BufferBudget::default()).await;
        let mut sender = senders.into_iter().next().unwrap();
        for _ in 0..CHANNEL_ITEMS_MAX {
            let credit = sender.try_reserve(0).unwrap();
            sender.send(credit, Item::Watermark(0)).unwrap();
        }
        let waiting = tokio::spawn(async move {
            let credit = sender.reserve(0).await;
            sender.send(credit, Item::Watermark(1))
        });
        tokio::task::yield_now().await;
        drop(gate);
        assert!(waiting.await.unwrap().is_err());
    }
}
