//! Lets a task call a writer whose calls block.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use millrace_connector_api::{ConnectorError, blocking};

/// A writer that makes records for its sink's committer.
pub trait HandsOver: Send + 'static {
    fn hand_over(&mut self) -> Vec<Bytes>;
}

/// Shared with a blocking thread. Later calls wait for that thread, even if its future was dropped.
pub struct SharedWriter<W> {
    writer: Arc<Mutex<W>>,
    for_committer: Vec<Bytes>,
}

impl<W: HandsOver> SharedWriter<W> {
    pub fn new(writer: W) -> Self {
        Self { writer: Arc::new(Mutex::new(writer)), for_committer: Vec::new() }
    }

    pub async fn call<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut W) -> Result<T, ConnectorError> + Send + 'static,
    ) -> Result<T, ConnectorError> {
        let writer = Arc::clone(&self.writer);
        let done = blocking(move || {
            let mut writer = writer.lock().unwrap_or_else(PoisonError::into_inner);
            Ok((work(&mut writer)?, writer.hand_over()))
        });
        let (result, for_committer) = done.await?;
        self.for_committer.extend(for_committer);
        Ok(result)
    }

    pub fn hand_over(&mut self) -> Vec<Bytes> {
        std::mem::take(&mut self.for_committer)
    }

    /// Returns the writer, unless a thread still has it.
    pub(super) fn if_idle(&self) -> Option<MutexGuard<'_, W>> {
        self.writer.try_lock().ok()
    }
}
