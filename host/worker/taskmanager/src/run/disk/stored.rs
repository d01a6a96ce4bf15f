//! A segment of a checkpoint or savepoint that a task reads in place.

use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use millrace_protocol::StateBlob;
use millrace_state::SegmentSource;
use millrace_storage::CheckpointStore;
use tokio::runtime::Handle;

use super::remote::RemoteFile;
use crate::run::uploads::BlobReader;

pub(super) enum Content {
    InFolder { file: BlobReader, is_on_network: bool },
    Remote(RemoteFile),
}

pub(super) struct StoredSegment {
    pub content: Content,
    pub blob: StateBlob,
    pub name: String,
    /// Whether the JobMaster may have heard of the file. Otherwise nobody else would delete it.
    pub is_shared: AtomicBool,
    pub store: CheckpointStore,
    pub runtime: Handle,
}

impl SegmentSource for StoredSegment {
    fn len(&self) -> u64 {
        self.blob.byte_len()
    }

    fn read_at(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        match &self.content {
            Content::InFolder { file, .. } => file.read_at(offset, len),
            Content::Remote(file) => file.read_at(offset, len),
        }
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn is_remote(&self) -> bool {
        match &self.content {
            Content::InFolder { is_on_network, .. } => *is_on_network,
            Content::Remote(file) => !file.is_cached(),
        }
    }

    fn prefetch(&self, ranges: &[Range<u64>]) {
        if let Content::Remote(file) = &self.content {
            file.prefetch(ranges);
        }
    }

    fn warm(&self, range: Range<u64>) {
        if let Content::Remote(file) = &self.content {
            file.warm(&range);
        }
    }

    fn blob(&self) -> Option<StateBlob> {
        Some(self.blob.clone())
    }

    fn share(&self) {
        self.is_shared.store(true, Ordering::Relaxed);
    }
}

impl Drop for StoredSegment {
    fn drop(&mut self) {
        if let Some(path) = self.blob.path().filter(|_| !*self.is_shared.get_mut()) {
            let (store, path) = (self.store.clone(), path.to_owned());
            // If this fails, the JobMaster finds the file after the job's next restart.
            self.runtime.spawn(async move { store.delete([path]).await });
        }
    }
}
