//! Loads an object that is larger than a read's first request, once for all of its concurrent readers.
//!
//! Its checksum covers all of its records, so even a reader of ten records needs the whole object.

use std::sync::Arc;
use std::time::Duration;

use millrace_protocol::StreamRecords;
use tokio::sync::{OnceCell, Semaphore};

use super::stream::Stream;
use crate::error::StreamError;

/// Limits the objects that this process is loading, for all tenants.
static LOADS: Semaphore = Semaphore::const_new(8);

/// Limits the size of the objects that stay in memory after a read, in bytes.
static KEPT_BYTES: Semaphore = Semaphore::const_new(64 * 1024 * 1024);

/// How long an object stays in memory, for clients that read it in pages.
const KEEP_TIME: Duration = Duration::from_secs(5);

type LargeObject = OnceCell<StreamRecords>;

impl Stream {
    /// Returns the records of an object that has `length` bytes.
    pub(crate) async fn read_large(&self, number: u64, length: u64) -> Result<StreamRecords, StreamError> {
        let object = self.large_object(number);
        let loading = object.get_or_try_init(async || {
            // The semaphore is never closed.
            let _turn = LOADS.acquire().await;
            let (head, offset, content) = self.read_start(number, length).await?.ok_or_else(|| self.missing(number))?;
            let records = self.check_records(&head, content.slice(offset..))?;

            keep_for_a_while(Arc::clone(&object), length);
            Ok(records)
        });
        loading.await.cloned()
    }

    fn large_object(&self, number: u64) -> Arc<LargeObject> {
        let objects = &mut self.lock().large_objects;
        objects.retain(|_, object| object.strong_count() > 0);

        let object = objects.get(&number).and_then(std::sync::Weak::upgrade).unwrap_or_default();
        objects.insert(number, Arc::downgrade(&object));
        object
    }
}

fn keep_for_a_while(object: Arc<LargeObject>, length: u64) {
    let Ok(room) = KEPT_BYTES.try_acquire_many(u32::try_from(length).unwrap_or(u32::MAX)) else { return };
    tokio::spawn(async move {
        tokio::time::sleep(KEEP_TIME).await;
        drop((object, room));
    });
}
