//! Loads a large object or a pack once for all of its concurrent readers.
//!
//! A checksum covers the whole file, so even a reader of ten records needs all of it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use tokio::sync::{OnceCell, Semaphore};

use crate::error::StreamError;

/// Limits the files that this process is loading, for all tenants.
static LOADS: Semaphore = Semaphore::const_new(8);

/// Limits the size of the files that stay in memory after a read, in bytes.
static KEPT_BYTES: Semaphore = Semaphore::const_new(64 * 1024 * 1024);

/// How long a file stays in memory, for clients that read it in pages.
const KEEP_TIME: Duration = Duration::from_secs(5);

/// The files of one kind that a stream is loading or keeping, by number.
pub(crate) struct SharedLoads<T>(Mutex<BTreeMap<u64, Weak<OnceCell<T>>>>);

impl<T> Default for SharedLoads<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Clone + Send + Sync + 'static> SharedLoads<T> {
    /// Returns the content of a file. Unless another reader has it, awaits `load`, which also returns its size in bytes.
    pub(crate) async fn get(
        &self,
        number: u64,
        load: impl Future<Output = Result<(T, u64), StreamError>>,
    ) -> Result<T, StreamError> {
        let cell = self.cell(number);
        let kept = Arc::clone(&cell);
        let loading = cell.get_or_try_init(|| async move {
            // The semaphore is never closed.
            let _turn = LOADS.acquire().await;
            let (content, bytes) = load.await?;

            keep_for_a_while(kept, bytes);
            Ok(content)
        });
        loading.await.cloned()
    }

    fn cell(&self, number: u64) -> Arc<OnceCell<T>> {
        let mut cells = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        cells.retain(|_, cell| cell.strong_count() > 0);

        let cell = cells.get(&number).and_then(Weak::upgrade).unwrap_or_default();
        cells.insert(number, Arc::downgrade(&cell));
        cell
    }
}

fn keep_for_a_while(content: impl Send + 'static, bytes: u64) {
    let Ok(room) = KEPT_BYTES.try_acquire_many(u32::try_from(bytes).unwrap_or(u32::MAX)) else { return };
    tokio::spawn(async move {
        tokio::time::sleep(KEEP_TIME).await;
        drop((content, room));
    });
}
