//! A file of a snapshot as the source of a segment.

use std::io;

use bytes::Bytes;
use millrace_state::SegmentSource;
use millrace_storage::{CheckpointStore, RangedFile};
use tokio::runtime::Handle;

pub(super) struct StoredFile {
    pub store: CheckpointStore,
    pub path: String,
    pub bytes: u64,
    /// An open file can still be read after a newer checkpoint has replaced it.
    pub open: Option<RangedFile>,
    pub runtime: Handle,
}

impl SegmentSource for StoredFile {
    fn len(&self) -> u64 {
        self.bytes
    }

    fn read_at(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        let read = match &self.open {
            Some(file) => {
                let mut bytes = vec![0; len];
                file.read_at(offset, &mut bytes).map(|()| bytes.into())
            }
            None => self.runtime.block_on(self.store.read_range(&self.path, self.bytes, offset..offset + len as u64)),
        };
        read.map_err(io::Error::other)
    }

    fn name(&self) -> &str {
        &self.path
    }
}
