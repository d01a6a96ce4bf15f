//! Writes state segments to checkpoint files. All functions here block, so they run on blocking threads.

use std::io;

use bytes::Bytes;
use millrace_protocol::StateBlob;
use millrace_storage::{CheckpointFileWriter, CheckpointStore, CheckpointStoreError, CopyWriter};
use tokio::runtime::Handle;

use super::copies::TaskCopies;

/// Collects the chunks of a blob: small blobs stay in memory, larger ones go to a file.
pub(super) struct BlobWriter<'a> {
    store: &'a CheckpointStore,
    runtime: &'a Handle,
    path: String,
    inline_bytes_max: usize,
    chunks: Vec<Bytes>,
    bytes: usize,
    file: Option<CheckpointFileWriter>,
    /// Creates the local copy that is written along with the file.
    copies: TaskCopies,
    copy: Option<CopyWriter>,
    /// The store's error, kept here because the producer of the chunks reports only that something failed.
    failure: Option<CheckpointStoreError>,
}

impl<'a> BlobWriter<'a> {
    pub(super) fn new(
        store: &'a CheckpointStore,
        runtime: &'a Handle,
        path: String,
        inline_bytes_max: usize,
        copies: TaskCopies,
    ) -> Self {
        Self {
            store,
            runtime,
            path,
            inline_bytes_max,
            chunks: Vec::new(),
            bytes: 0,
            file: None,
            copies,
            copy: None,
            failure: None,
        }
    }

    pub(super) fn append(&mut self, chunk: Bytes) -> io::Result<()> {
        self.bytes += chunk.len();
        self.chunks.push(chunk);
        if self.bytes <= self.inline_bytes_max {
            return Ok(());
        }
        self.spill().map_err(|error| {
            let io_error = io::Error::other(error.to_string());
            self.failure = Some(error);
            io_error
        })
    }

    fn spill(&mut self) -> Result<(), CheckpointStoreError> {
        let file = match &mut self.file {
            Some(file) => file,
            none => {
                self.copy = self.copies.begin(&self.path);
                none.insert(self.runtime.block_on(self.store.begin(&self.path))?)
            }
        };
        for chunk in self.chunks.drain(..) {
            if let Some(copy) = &mut self.copy {
                copy.append(&chunk);
            }
            self.runtime.block_on(file.append(chunk))?;
        }
        Ok(())
    }

    /// Takes the store's error, if writing a chunk failed.
    pub(super) fn failure(&mut self) -> Option<CheckpointStoreError> {
        self.failure.take()
    }

    /// Finishes the blob. If it is a file, it is durable.
    pub(super) fn finish(self) -> Result<StateBlob, CheckpointStoreError> {
        match self.file {
            Some(file) => {
                let blob = self.runtime.block_on(file.finish())?;
                if let (Some(copy), StateBlob::File { bytes, checksum, .. }) = (self.copy, &blob) {
                    copy.finish(*bytes, *checksum);
                }
                Ok(blob)
            }
            None => Ok(StateBlob::Inline(self.chunks.concat().into())),
        }
    }
}
