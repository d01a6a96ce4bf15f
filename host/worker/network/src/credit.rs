//! Credits for flow control. Each item needs a *place* in its channel, and a batch also needs buffer space.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::budget::{BufferBudget, Buffers, ChannelShare};
use crate::item::{BARRIERS_MAX, CHANNEL_ITEMS_MAX};
use crate::plane::grants::Granted;

/// Permission to send one item. The credit returns to the channel when the gate takes the item, or on drop.
#[derive(Debug)]
pub struct Credit {
    _place: Option<OwnedSemaphorePermit>,
    /// The channel's exclusive credit, or bytes of the budget; `None` for items without bytes.
    _buffer: Option<OwnedSemaphorePermit>,
    /// The grant from a remote consumer's TaskManager. `None` if the consumer is local or gone.
    pub(crate) granted: Option<Granted>,
}

impl Credit {
    /// Adds the remote consumer's grant to the credit.
    pub(crate) fn with_grant(self, granted: Option<Granted>) -> Self {
        Self { granted, ..self }
    }

    pub(crate) fn of(place: OwnedSemaphorePermit, buffer: Option<OwnedSemaphorePermit>) -> Self {
        Self { _place: Some(place), _buffer: buffer, granted: None }
    }
}

/// The credits of a channel's sender.
#[derive(Debug)]
pub(crate) struct Credits {
    /// One permit for each item.
    places: Arc<Semaphore>,
    /// A single permit.
    exclusive: Arc<Semaphore>,
    /// One permit for each overtaking barrier.
    barriers: Arc<Semaphore>,
    budget: BufferBudget,
    _share: ChannelShare,
}

impl Credits {
    pub(crate) fn new(budget: &BufferBudget) -> Self {
        Self {
            places: Arc::new(Semaphore::new(CHANNEL_ITEMS_MAX)),
            exclusive: Arc::new(Semaphore::new(1)),
            barriers: Arc::new(Semaphore::new(BARRIERS_MAX)),
            budget: budget.clone(),
            _share: budget.share(),
        }
    }

    pub(crate) fn try_reserve(&self, bytes: usize, buffers: Buffers) -> Option<Credit> {
        let place = Arc::clone(&self.places).try_acquire_owned().ok()?;
        let buffer = match bytes {
            0 => None,
            _ => {
                let own = Arc::clone(&self.exclusive).try_acquire_owned().ok();
                let shared = || if buffers == Buffers::Any { self.budget.try_take(bytes) } else { None };
                Some(own.or_else(shared)?)
            }
        };
        Some(Credit::of(place, buffer))
    }

    pub(crate) async fn reserve(&self, bytes: usize, buffers: Buffers) -> Credit {
        // The semaphores are never closed, so `ok` discards no error.
        let place = Arc::clone(&self.places).acquire_owned().await.ok();
        let buffer = match bytes {
            0 => None,
            _ => tokio::select! {
                biased;
                own = Arc::clone(&self.exclusive).acquire_owned() => own.ok(),
                shared = self.budget.take(bytes), if buffers == Buffers::Any => shared,
            },
        };
        Credit { _place: place, _buffer: buffer, granted: None }
    }

    /// Returns the credit to send an overtaking barrier, if it is available at once.
    pub(crate) fn try_reserve_barrier(&self) -> Option<Credit> {
        Some(Credit::of(Arc::clone(&self.barriers).try_acquire_owned().ok()?, None))
    }

    /// Returns the semaphores of the credits, so that the credits can be granted to a remote producer.
    pub(crate) fn sources(&self) -> CreditSources {
        CreditSources {
            places: Arc::clone(&self.places),
            exclusive: Arc::clone(&self.exclusive),
            barriers: Arc::clone(&self.barriers),
            budget: self.budget.clone(),
        }
    }
}

/// The semaphores of a channel's credits: one permit per item, a single exclusive permit, and one permit per overtaking
/// barrier.
#[derive(Debug)]
pub(crate) struct CreditSources {
    pub places: Arc<Semaphore>,
    pub exclusive: Arc<Semaphore>,
    pub barriers: Arc<Semaphore>,
    pub budget: BufferBudget,
}
