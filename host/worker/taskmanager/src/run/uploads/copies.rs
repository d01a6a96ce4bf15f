//! Manages the copies of a task's state on this machine's disks.
//!
//! Invariant: only segment files are copied. A new file is copied only if it is in the job's own checkpoint folder,
//! since a savepoint belongs to its user.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use millrace_protocol::{CheckpointSettings, StateBlob};
use millrace_storage::{CheckpointStoreError, CopyKey, CopyOwner, CopyWriter, LocalCopies, StorageAccess};
use millrace_task_core::{Chains, SegmentHandle};
use millrace_types::{AttemptId, CheckpointId, JobId, VertexId};

use super::reading::{BlobReader, open_segment};
use crate::log::Level;
use crate::run::shared::TaskShared;

/// A task's access to local copies. Clones belong to the same task.
#[derive(Debug, Clone)]
pub(crate) struct TaskCopies {
    copies: Option<LocalCopies>,
    settings: CheckpointSettings,
    owner: CopyOwner,
    restored: Arc<Restored>,
}

/// Number of restored bytes from local copies, and from checkpoint storage.
#[derive(Debug, Default)]
struct Restored {
    local_bytes: AtomicU64,
    remote_bytes: AtomicU64,
}

impl TaskCopies {
    pub(crate) fn new(copies: Option<&LocalCopies>, settings: &CheckpointSettings, attempt: AttemptId) -> Self {
        let AttemptId { job, vertex, subtask, .. } = attempt;
        let wanted = settings.local_backup || settings.from_local;
        Self {
            copies: copies.filter(|_| wanted).cloned(),
            settings: settings.clone(),
            owner: CopyOwner { job, vertex, subtask },
            restored: Arc::default(),
        }
    }

    /// Returns an instance that copies nothing.
    pub(super) fn none() -> Self {
        let owner = CopyOwner { job: JobId::from_bytes([0; 16]), vertex: VertexId::from_bytes([0; 16]), subtask: 0 };
        Self { copies: None, settings: CheckpointSettings::default(), owner, restored: Arc::default() }
    }

    fn key(&self, folder: Option<&str>, path: &str) -> CopyKey {
        let folder = folder.unwrap_or(&self.settings.folder);
        CopyKey { job: self.owner.job, folder: folder.into(), path: path.into() }
    }

    fn backup(&self) -> Option<&LocalCopies> {
        self.copies.as_ref().filter(|_| self.settings.local_backup)
    }

    /// Starts the copy of a file in the job's folder.
    pub(crate) fn begin(&self, path: &str) -> Option<CopyWriter> {
        Some(self.backup()?.begin(self.key(None, path)))
    }

    /// Returns the copy of a segment, if copies are used and a valid one exists. Blocks.
    pub(super) fn find(&self, handle: &SegmentHandle) -> Option<BlobReader> {
        let StateBlob::File { path, bytes, checksum } = &handle.blob else { return None };
        let copies = self.copies.as_ref().filter(|_| self.settings.from_local)?;
        let file = copies.open(&self.key(handle.folder.as_deref(), path), *bytes, *checksum)?;
        Some(BlobReader::File { file: Arc::new(file), name: format!("the local copy of {path}") })
    }

    /// Opens a segment for a restore. Uses the local copy if there is one. Otherwise opens the checkpoint's file and
    /// makes a local copy. Blocks.
    pub(crate) fn restore(
        &self,
        storage: &StorageAccess,
        handle: &SegmentHandle,
    ) -> Result<BlobReader, CheckpointStoreError> {
        if let Some(copy) = self.find(handle) {
            self.restored.local_bytes.fetch_add(handle.blob.byte_len(), Ordering::Relaxed);
            return Ok(copy);
        }
        let reader = open_segment(storage, handle, &self.settings.folder)?;
        if let (BlobReader::File { file, .. }, StateBlob::File { path, bytes, checksum }) = (&reader, &handle.blob) {
            self.restored.remote_bytes.fetch_add(*bytes, Ordering::Relaxed);
            if let Some(copies) = self.backup() {
                copies.copy(self.key(handle.folder.as_deref(), path), Arc::clone(file), *checksum);
            }
        }
        Ok(reader)
    }

    /// Notes that the task was restored from a checkpoint, with these segments.
    pub(crate) fn restored(&self, checkpoint: CheckpointId, chains: &Chains, shared: &TaskShared) {
        let Some(copies) = &self.copies else { return };
        let local_bytes = self.restored.local_bytes.load(Ordering::Relaxed);
        let remote_bytes = self.restored.remote_bytes.load(Ordering::Relaxed);
        copies.count_restored(local_bytes, remote_bytes);
        let segments = chains.values().flat_map(|chain| chain.segments());
        let handles = segments.map(|segment| (segment.handle.folder.as_deref(), &segment.handle.blob));
        copies.restored(self.owner, checkpoint, self.keys(handles));
        let text =
            format!("{local_bytes} bytes of state came from local copies, {remote_bytes} from checkpoint {checkpoint}");
        shared.line(Level::Info, "", &text);
    }

    /// Notes that the task acknowledged a checkpoint with these segments.
    pub(crate) fn acknowledged<'a>(&self, checkpoint: CheckpointId, blobs: impl Iterator<Item = &'a StateBlob>) {
        if let Some(copies) = self.backup() {
            copies.acknowledged(self.owner, checkpoint, self.keys(blobs.map(|blob| (None, blob))));
        }
    }

    /// Notes that a checkpoint is complete.
    pub(crate) fn completed(&self, checkpoint: CheckpointId) {
        if let Some(copies) = &self.copies {
            copies.completed(self.owner, checkpoint);
        }
    }

    fn keys<'a>(&self, blobs: impl Iterator<Item = (Option<&'a str>, &'a StateBlob)>) -> BTreeSet<CopyKey> {
        blobs.filter_map(|(folder, blob)| Some(self.key(folder, blob.path()?))).collect()
    }
}
