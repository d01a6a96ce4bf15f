//! The listeners of each topic.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use bytes::Bytes;
use futures::stream;
use millrace_types::{JobId, TenantId};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

use super::picture::Picture;
use crate::answer::{EVENT_STREAM, EventStream};
use crate::error::RestError;

/// Maximum number of event streams that a leader serves.
pub(super) const STREAMS_MAX: usize = 256;

/// Idle time after which a stream sends a keep-alive. The keep-alive is an event, because browsers do not pass comments
/// on to the page.
const KEEP_ALIVE: Duration = Duration::from_secs(15);
const ALIVE: Bytes = Bytes::from_static(b"event: alive\ndata: {}\n\n");

/// The cluster or job that a stream reports on.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Topic {
    /// The cluster as seen by a tenant.
    Cluster(TenantId),
    Job(TenantId, JobId),
}

/// The topics that have listeners; cheap to clone.
#[derive(Clone)]
pub(crate) struct Hub {
    topics: Arc<Mutex<BTreeMap<Topic, watch::Receiver<Picture>>>>,
    streams: Arc<Semaphore>,
}

impl Default for Hub {
    fn default() -> Self {
        Self { topics: Arc::default(), streams: Arc::new(Semaphore::new(STREAMS_MAX)) }
    }
}

impl Hub {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Topic, watch::Receiver<Picture>>> {
        self.topics.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a stream of a topic. For the topic's first listener, calls `look` to start the updates.
    pub(super) fn listen(
        &self,
        topic: Topic,
        look: impl FnOnce(Topic, watch::Sender<Picture>),
    ) -> Result<EventStream, RestError> {
        let Ok(permit) = self.streams.clone().try_acquire_owned() else {
            let text = format!("{STREAMS_MAX} event streams are open, which is the limit: close some pages");
            return Err(RestError::new(StatusCode::SERVICE_UNAVAILABLE, text));
        };
        let mut topics = self.lock();
        // If the sender is gone, the topic has ended.
        let known = topics.get(&topic).filter(|known| known.has_changed().is_ok()).cloned();
        let pictures = known.unwrap_or_else(|| {
            let (sender, pictures) = watch::channel(Picture::default());
            topics.insert(topic.clone(), pictures.clone());
            look(topic, sender);
            pictures
        });
        Ok(respond(Listener::new(pictures, permit)))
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
    _permit: OwnedSemaphorePermit,
}

impl Listener {
    fn new(mut pictures: watch::Receiver<Picture>, permit: OwnedSemaphorePermit) -> Self {
        pictures.mark_changed();
        Self { pictures, sent: Picture::default(), _permit: permit }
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
        Some((Ok::<_, Infallible>(events), listener))
    });
    let mut response = Response::new(Body::from_stream(events));
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, EVENT_STREAM);
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    EventStream(response)
}
