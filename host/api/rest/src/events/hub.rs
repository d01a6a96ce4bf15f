//! The listeners of each topic.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::stream;
use millrace_types::{JobId, TenantId};
use tokio::sync::watch;

use super::picture::Picture;
use crate::answer::EventStream;
use crate::client::Client;
use crate::limits::Share;
use crate::open_ended::{self, ALIVE, EVENT_STREAM};

/// Idle time after which a stream sends a keep-alive.
const KEEP_ALIVE: Duration = Duration::from_secs(15);

/// The cluster or job that a stream reports on.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Topic {
    /// The cluster as seen by a tenant.
    Cluster(TenantId),
    /// A job, with its failures worded for one kind of client.
    Job(TenantId, JobId, Client),
}

/// The topics that have listeners; cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Hub {
    topics: Arc<Mutex<BTreeMap<Topic, watch::Receiver<Picture>>>>,
}

impl Hub {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Topic, watch::Receiver<Picture>>> {
        self.topics.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a stream of a topic. For the topic's first listener, calls `look` to start the updates.
    pub(super) fn listen(
        &self,
        topic: Topic,
        share: Share,
        look: impl FnOnce(Topic, watch::Sender<Picture>),
    ) -> EventStream {
        let mut topics = self.lock();
        // If the sender is gone, the topic has ended.
        let known = topics.get(&topic).filter(|known| known.has_changed().is_ok()).cloned();
        let pictures = known.unwrap_or_else(|| {
            let (sender, pictures) = watch::channel(Picture::default());
            topics.insert(topic.clone(), pictures.clone());
            look(topic, sender);
            pictures
        });
        respond(Listener::new(pictures, share))
    }

    /// Forgets a topic that has ended.
    pub(super) fn forget(&self, topic: &Topic) {
        self.lock().remove(topic);
    }

    /// Forgets a topic if it has no listeners. Returns whether it did.
    pub(super) fn remove_if_unused(&self, topic: &Topic, sender: &watch::Sender<Picture>) -> bool {
        let mut topics = self.lock();
        // The table holds one receiver itself. No listener can join meanwhile, because the table is locked.
        let unused = sender.receiver_count() <= 1;
        if unused {
            topics.remove(topic);
        }
        unused
    }
}

/// A listener of a topic.
struct Listener {
    pictures: watch::Receiver<Picture>,
    sent: Picture,
    /// Counts towards the limit on streams until the listener is dropped.
    _share: Share,
}

impl Listener {
    fn new(mut pictures: watch::Receiver<Picture>, share: Share) -> Self {
        pictures.mark_changed();
        Self { pictures, sent: Picture::default(), _share: share }
    }

    /// Returns the next events; `None` if the topic has ended.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            match tokio::time::timeout(KEEP_ALIVE, self.pictures.changed()).await {
                Err(_) => return Some(ALIVE),
                Ok(Err(_)) => return None,
                Ok(Ok(())) => {
                    let now = self.pictures.borrow_and_update().clone();
                    let events = now.since(&self.sent);
                    self.sent = now;
                    if !events.is_empty() {
                        return Some(events);
                    }
                }
            }
        }
    }
}

fn respond(listener: Listener) -> EventStream {
    let events = stream::unfold(listener, |mut listener| async move {
        let events = listener.next().await?;
        Some((Ok(events), listener))
    });
    EventStream(open_ended::response(EVENT_STREAM, events))
}
