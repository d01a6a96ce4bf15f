//! Counts the writes that a piece of work makes, so that they can be billed to whoever has asked for it.
//!
//! The count follows the requests that S3 charges for: one for a small file, and one for each step of a multipart upload.

use std::sync::Arc;

tokio::task_local! {
    static CURRENT: WriteCounter;
}

/// Counts writes for one payer; cheap to clone.
#[derive(Clone)]
pub struct WriteCounter(Arc<dyn Fn() + Send + Sync>);

impl WriteCounter {
    /// Creates a counter that calls `count` for each write.
    pub fn new(count: impl Fn() + Send + Sync + 'static) -> Self {
        Self(Arc::new(count))
    }

    /// Returns the counter of the calling work, so that another task can write on its behalf.
    pub fn current() -> Option<Self> {
        CURRENT.try_with(Clone::clone).ok()
    }

    /// Runs work and counts its writes, except those of the tasks that it spawns.
    pub fn count<T>(self, work: impl Future<Output = T>) -> impl Future<Output = T> {
        CURRENT.scope(self, work)
    }

    /// Like [`Self::count`], for work that blocks its thread.
    pub fn count_blocking<T>(self, work: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(self, work)
    }
}

/// Counts one write of the calling work. The cluster's own work has no counter.
pub(crate) fn count_write() {
    let _ = CURRENT.try_with(|counter| (counter.0)());
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::sync::atomic::{AtomicU64, Ordering};

    use bytes::Bytes;

    use super::*;
    use crate::CheckpointStore;

    #[tokio::test]
    async fn each_file_that_the_work_writes_counts_once() {
        let folder = tempfile::tempdir().unwrap();
        let store = CheckpointStore::open_local(folder.path()).unwrap();
        let writes = Arc::new(AtomicU64::new(0));
        let counted = Arc::clone(&writes);
        let counter = WriteCounter::new(move || _ = counted.fetch_add(1, Ordering::Relaxed));

        store.write("of-another", [Bytes::from("a")]).await.unwrap();
        let work = async {
            store.write("small", [Bytes::from("a")]).await.unwrap();
            store.write("large", [Bytes::from(vec![0; 3_000_000])]).await.unwrap();
            store.write_once("once", vec![Bytes::from("a")]).await.unwrap();
            store.read_start("once", 1).await.unwrap();
            store.delete(["once"]).await.unwrap();
        };
        counter.count(work).await;
        assert_eq!(writes.load(Ordering::Relaxed), 3);
    }
}
