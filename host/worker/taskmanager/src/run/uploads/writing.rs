//! Writes segments and other parts of a snapshot, on threads that may block.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use millrace_protocol::{SHARED_FOLDER, StateBlob, StateSegment, TaskDeployment, file_prefix};
use millrace_state::{
    LogMerges, MERGE_SEGMENTS_MAX, MergeOptions, SealedFiles, SealedSegment, SegmentError, SegmentInput, SegmentSink,
    merge,
};
use millrace_storage::{CheckpointStore, CheckpointStoreError, StorageAccess};
use millrace_task_core::{BlobContent, ChainSegment, Folder, Merge, SegmentHandle, SegmentsWritten, UploadInput};
use millrace_types::{CheckpointId, Failure, FailureKind, KeyGroupRange};
use tokio::runtime::Handle;
use tokio::task::{JoinError, JoinHandle};

use super::blob::BlobWriter;
use super::copies::TaskCopies;
use super::reading::open_segment;
use crate::run::orders::OrderBox;
use crate::run::overtaken;
use crate::run::shared::wall_clock_ms;
use crate::run::waiting::Waiter;

/// Writes files for one task. Clones write for the same task.
#[derive(Debug, Clone)]
pub(crate) struct Writer {
    storage: StorageAccess,
    /// Prefix of all file names, unique to this attempt.
    prefix: Arc<str>,
    next: Arc<AtomicU64>,
    copies: TaskCopies,
    job_folder: Arc<str>,
    pub inline_bytes_max: usize,
    pub key_groups: KeyGroupRange,
    max_parallelism: u32,
    pub waiter: Waiter,
    orders: OrderBox,
    /// The checkpoint or savepoint that this clone writes.
    checkpoint: Option<CheckpointId>,
}

/// Returns the failure for a blocking thread that crashed, or ended with the runtime.
fn lost(error: &JoinError) -> Failure {
    Failure::new(FailureKind::Internal, format!("writing a part of a checkpoint was aborted: {error}"))
}

fn failed(error: &CheckpointStoreError) -> Failure {
    Failure::new(FailureKind::Checkpoint, error.to_string())
}

impl Writer {
    pub(crate) fn new(
        task: &TaskDeployment,
        storage: StorageAccess,
        copies: TaskCopies,
        waiter: Waiter,
        orders: OrderBox,
    ) -> Self {
        let TaskDeployment { attempt, vertex, settings, .. } = task;
        Self {
            storage,
            prefix: file_prefix(attempt).into(),
            next: Arc::default(),
            copies,
            job_folder: settings.checkpoints.folder.as_str().into(),
            inline_bytes_max: settings.checkpoints.inline_bytes_max as usize,
            key_groups: KeyGroupRange::of_subtask(attempt.subtask, vertex.parallelism, vertex.max_parallelism),
            max_parallelism: vertex.max_parallelism,
            waiter,
            orders,
            checkpoint: None,
        }
    }

    pub(super) fn of(&self, checkpoint: Option<CheckpointId>) -> Self {
        Self { checkpoint, ..self.clone() }
    }

    /// Ends the work on an aborted savepoint, for which the next checkpoints would wait. They need what an aborted
    /// checkpoint writes.
    fn pace(&self, folder: &Folder) -> io::Result<()> {
        if *folder != Folder::Job && self.checkpoint.is_some_and(|savepoint| self.orders.has_aborted(savepoint)) {
            return Err(io::Error::other("the savepoint was aborted"));
        }
        self.waiter.pace()
    }

    /// Opens a folder and returns the path of its next file. Blocks.
    pub(crate) fn place(&self, folder: &Folder) -> Result<(CheckpointStore, String), Failure> {
        let folder_path = match folder {
            Folder::Job => &self.job_folder,
            Folder::Savepoint(folder) => folder,
        };
        let store = self.storage.create_at(folder_path).map_err(|error| failed(&error))?;
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let name = format!("{}-{number}", self.prefix);
        let path = match folder {
            Folder::Job => format!("{SHARED_FOLDER}/{name}"),
            Folder::Savepoint(_) => name,
        };
        Ok((store, path))
    }

    /// Writes one blob from the chunks that `produce` generates. Blocks.
    fn blob<T>(
        &self,
        folder: &Folder,
        runtime: &Handle,
        produce: impl FnOnce(&mut SegmentSink<'_>) -> Result<T, SegmentError>,
    ) -> Result<StateBlob, Failure> {
        let (store, path) = self.place(folder)?;
        let copies = match folder {
            Folder::Job => self.copies.clone(),
            Folder::Savepoint(_) => TaskCopies::none(),
        };
        let mut blob = BlobWriter::new(&store, runtime, path, self.inline_bytes_max, copies);
        if let Err(error) = produce(&mut |chunk| self.pace(folder).and_then(|()| blob.append(chunk))) {
            let unreadable = || Failure::new(FailureKind::Checkpoint, error.to_string());
            return Err(blob.failure().map_or_else(unreadable, |error| failed(&error)));
        }
        blob.finish().map_err(|error| failed(&error))
    }

    /// Runs `work` on a thread that may block.
    fn blocking<T: Send + 'static>(&self, work: impl FnOnce(Self, &Handle) -> T + Send + 'static) -> JoinHandle<T> {
        let writer = self.clone();
        let runtime = Handle::current();
        let counter = self.waiter.shared.write_counter();
        tokio::task::spawn_blocking(move || counter.count_blocking(|| work(writer, &runtime)))
    }

    /// Runs work that may write all state again. It counts as the tenant's.
    async fn charged<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self, &Handle) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let working = self.blocking(|writer, runtime| writer.waiter.charged(|| work(&writer, runtime)));
        working.await.unwrap_or_else(|error| Err(lost(&error)))
    }

    /// Writes segments in order, up to the first that fails.
    pub(super) async fn segments(self, folder: Folder, sealed: Vec<SealedSegment>) -> UploadInput<SealedSegment> {
        let mut outcome = SegmentsWritten::default();
        let work = move |writer: Self, runtime: &Handle| {
            let mut sealed = sealed.into_iter();
            let mut merges = Vec::new();
            while let Some(segment) = sealed.next() {
                match writer.blob(&folder, runtime, |sink| segment.write(sink)) {
                    Ok(blob) => {
                        outcome.written.push((blob, segment.is_base()));
                        merges.extend(segment.into_merges());
                    }
                    Err(failure) => {
                        outcome.left = std::iter::once(segment).chain(sealed).collect();
                        outcome.failure = Some(failure);
                        break;
                    }
                }
            }
            if !merges.is_empty() {
                // The checkpoint does not wait for these merges.
                runtime.spawn_blocking(move || merges.iter().for_each(LogMerges::run));
            }
            outcome
        };
        match self.blocking(work).await {
            Ok(outcome) => UploadInput::SegmentsWritten(outcome),
            Err(error) => UploadInput::SegmentsLost(lost(&error)),
        }
    }

    /// Writes state that is on disk: its new files to the job's folder, or all of it to a savepoint.
    pub(super) async fn files(self, folder: Folder, state: SealedSegment) -> UploadInput<SealedSegment> {
        let is_stored = folder == Folder::Job && state.files().is_some_and(SealedFiles::are_stored);
        let work = move |writer: &Self, runtime: &Handle| {
            let files = state.files().ok_or_else(|| Failure::new(FailureKind::Internal, "the state is not on disk"))?;
            if folder == Folder::Job {
                return files.checkpoint().map_err(|error| Failure::new(FailureKind::Checkpoint, error.to_string()));
            }
            let mut segments = Vec::new();
            for key_groups in files.parts() {
                let written = writer.blob(&folder, runtime, |sink| files.write(key_groups, sink));
                let blob = written.inspect_err(|_| writer.discard(&folder, &segments, runtime))?;
                segments.push(StateSegment { key_groups, blob });
            }
            let bytes = segments.iter().map(|segment| segment.blob.byte_len()).sum();
            Ok((segments, bytes))
        };

        // For an idle task, changing threads would cost more than naming the files.
        let written = if is_stored { work(&self, &Handle::current()) } else { self.charged(work).await };
        UploadInput::FilesWritten(written)
    }

    /// Tries to delete the finished files of a savepoint that has failed. Blocks.
    fn discard(&self, folder: &Folder, segments: &[StateSegment], runtime: &Handle) {
        if let Folder::Savepoint(folder) = folder
            && let Ok(store) = self.storage.open_at(folder)
        {
            let _optional = runtime.block_on(store.delete(segments.iter().filter_map(|segment| segment.blob.path())));
        }
    }

    /// Writes one blob of a snapshot.
    pub(super) async fn content(self, folder: Folder, content: BlobContent) -> UploadInput<SealedSegment> {
        UploadInput::BlobWritten(match content {
            BlobContent::OperatorState(bytes) => self.bytes(folder, bytes).await,
            BlobContent::Records(batches) => self.bytes(folder, overtaken::encode(&batches)).await,
            BlobContent::Merged(merge) => self.merge(folder, merge).await,
        })
    }

    /// Merges segments in the job's folder.
    pub(super) async fn compact(self, merge: Merge) -> UploadInput<SealedSegment> {
        UploadInput::Compacted(self.merge(Folder::Job, merge).await)
    }

    /// Writes bytes as a blob. A small blob is stored inline.
    async fn bytes(&self, folder: Folder, bytes: Bytes) -> Result<StateBlob, Failure> {
        if bytes.len() <= self.inline_bytes_max {
            return Ok(StateBlob::Inline(bytes));
        }
        let work = move |writer: Self, runtime: &Handle| {
            let (store, path) = writer.place(&folder)?;
            runtime.block_on(store.write(&path, [bytes])).map_err(|error| failed(&error))
        };
        self.blocking(work).await.unwrap_or_else(|error| Err(lost(&error)))
    }

    /// Merges segments into one in the given folder.
    async fn merge(&self, folder: Folder, Merge { segments, base }: Merge) -> Result<StateBlob, Failure> {
        self.charged(move |writer, runtime| writer.merge_blocking(&folder, segments, base, runtime)).await
    }

    fn merge_blocking(
        &self,
        folder: &Folder,
        mut segments: Vec<ChainSegment<SegmentHandle>>,
        base: bool,
        runtime: &Handle,
    ) -> Result<StateBlob, Failure> {
        // While there are too many segments to read at once, merge the first ones into a file in the job's folder.
        while segments.len() > MERGE_SEGMENTS_MAX {
            let first: Vec<_> = segments.drain(..MERGE_SEGMENTS_MAX).collect();
            let blob = self.merge_run(&Folder::Job, first, base, runtime)?;
            let bytes = blob.byte_len();
            let handle = SegmentHandle { blob, folder: None };
            segments.insert(0, ChainSegment { handle, key_groups: self.key_groups, bytes });
        }
        self.merge_run(folder, segments, base, runtime)
    }

    fn merge_run(
        &self,
        folder: &Folder,
        segments: Vec<ChainSegment<SegmentHandle>>,
        base: bool,
        runtime: &Handle,
    ) -> Result<StateBlob, Failure> {
        let mut inputs = Vec::with_capacity(segments.len());
        for ChainSegment { handle, key_groups, .. } in segments {
            let copy = self.copies.find(&handle).map(Ok);
            let open = || open_segment(&self.storage, &handle, &self.job_folder);
            let source = copy.unwrap_or_else(open).map_err(|error| failed(&error))?;
            inputs.push(SegmentInput { source: Arc::new(source), key_groups });
        }
        let options = MergeOptions {
            key_groups: self.key_groups,
            max_parallelism: self.max_parallelism,
            expired_at: Some(wall_clock_ms()),
            base,
        };
        self.blob(folder, runtime, |sink| merge(inputs, &options, sink))
    }
}
