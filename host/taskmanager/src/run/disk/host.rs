//! A task's side of the disk backend.

use std::cell::Cell;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use millrace_connectors::thread_processor_ns;
use millrace_protocol::StateBlob;
use millrace_state::{DiskHost, DiskOptions, Producer, SegmentError, SegmentSource};
use millrace_storage::{CheckpointStore, CheckpointStoreError};
use millrace_task_core::Folder;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};

use super::block_cache::{BLOCK_BYTES, BlockCache, CachedFile};
use super::remote::RemoteFile;
use super::stored::{Content, StoredSegment};
use super::waiting::Waiter;
use crate::log::Level;
use crate::run::shared::{TaskShared, wall_clock_ms};
use crate::run::uploads::{BlobReader, Writer, io_error};

/// Maximum number of chunks between the producer of a file and its upload.
const CHUNKS_MAX: usize = 8;

/// Beside a busy task, a merge gets about a quarter of the processor.
const MERGE_NICENESS: i32 = 5;

thread_local! {
    /// On a background thread: its processor time that the task was charged for, in nanoseconds.
    static CHARGED_NS: Cell<Option<u64>> = const { Cell::new(None) };
}

#[derive(Debug)]
pub(crate) struct TaskDisk {
    pub options: DiskOptions,
    writer: Writer,
    cache: Arc<BlockCache>,
    waiter: Waiter,
    shared: Arc<TaskShared>,
}

impl TaskDisk {
    /// All its work and waiting ends when `alive` is dropped.
    pub fn new(
        options: DiskOptions,
        cache_bytes: u64,
        writer: Writer,
        alive: &watch::Sender<()>,
        shared: Arc<TaskShared>,
    ) -> Self {
        let waiter = Waiter { runtime: Handle::current(), alive: alive.subscribe() };
        Self { cache: BlockCache::new(options.folder.clone(), cache_bytes), options, writer, waiter, shared }
    }

    /// Opens a segment of a checkpoint or savepoint. Blocks.
    ///
    /// The owner of a foreign segment may delete it at any time. An open file outlives that, but an object does not,
    /// so it is downloaded.
    pub fn open(
        &self,
        store: &CheckpointStore,
        blob: &StateBlob,
        is_foreign: bool,
    ) -> Result<Arc<dyn SegmentSource>, CheckpointStoreError> {
        if is_foreign && !store.is_local() {
            return Ok(Arc::new(BlobReader::open(store, blob)?));
        }
        let source = self.source(store.clone(), blob.clone(), self.cache.add_file(), true)?;
        source.prefetch(&[0..1, source.len().saturating_sub(BLOCK_BYTES)..source.len()]);
        Ok(source)
    }

    fn source(
        &self,
        store: CheckpointStore,
        blob: StateBlob,
        cached: CachedFile,
        is_shared: bool,
    ) -> Result<Arc<dyn SegmentSource>, CheckpointStoreError> {
        let (path, bytes) = match &blob {
            StateBlob::Inline(bytes) => return Ok(Arc::new(bytes.clone())),
            StateBlob::File { path, bytes, .. } => (path.as_str(), *bytes),
        };
        let (name, waiter, shared) = (store.full_name(path), self.waiter.clone(), Arc::clone(&self.shared));
        let content = match store.open_in_place(path, bytes)? {
            Some(file) => Content::Local(BlobReader::File { file: file.into(), name: name.clone() }),
            None => {
                Content::Remote(RemoteFile { store: store.clone(), path: path.into(), bytes, cached, waiter, shared })
            }
        };
        let (is_shared, runtime) = (is_shared.into(), self.waiter.runtime.clone());
        Ok(Arc::new(StoredSegment { content, blob, name, is_shared, store, runtime }))
    }
}

/// Writes chunks until it gets `None`. If the channel closes before that, it leaves no file.
async fn upload(
    store: CheckpointStore,
    path: String,
    inline_bytes_max: usize,
    mut chunks: mpsc::Receiver<Option<Bytes>>,
) -> io::Result<Option<StateBlob>> {
    let failed = |error| io_error(&error);
    let (mut file, mut inline) = (store.begin(&path).await.map_err(failed)?, Some(Vec::new()));
    while let Some(chunk) = chunks.recv().await {
        let Some(chunk) = chunk else {
            return match inline {
                Some(bytes) => Ok(Some(StateBlob::Inline(bytes.into()))),
                None => file.finish().await.map(Some).map_err(failed),
            };
        };
        inline = inline.filter(|bytes| bytes.len() + chunk.len() <= inline_bytes_max);
        inline.iter_mut().for_each(|bytes| bytes.extend_from_slice(&chunk));
        file.append(chunk).await.map_err(failed)?;
    }
    Ok(None)
}

impl DiskHost for TaskDisk {
    fn store(&self, produce: &mut Producer<'_>) -> Result<Arc<dyn SegmentSource>, SegmentError> {
        // A job that has ended may have removed its folder, which must not come back.
        self.waiter.check().map_err(SegmentError::unwritten)?;
        let (store, path) =
            self.writer.place(&Folder::Job).map_err(|failure| SegmentError::unwritten(failure.message))?;
        let (chunks, received) = mpsc::channel(CHUNKS_MAX);
        let uploading = self.waiter.spawn(upload(store.clone(), path, self.writer.inline_bytes_max, received));
        let (cached, mut uncached, mut block) = (self.cache.add_file(), Vec::new(), 0);
        let produced = produce(&mut |chunk| {
            if !store.is_local() {
                uncached.extend_from_slice(&chunk);
                let whole = uncached.len() as u64 / BLOCK_BYTES;
                cached.insert(block, uncached.drain(..(whole * BLOCK_BYTES) as usize).as_slice());
                block += whole;
            }
            chunks.blocking_send(Some(chunk)).map_err(io::Error::other)
        });
        cached.insert(block, &uncached);
        let produced = produced.and_then(|()| chunks.blocking_send(None).map_err(SegmentError::unwritten));
        drop(chunks);
        // The upload's error comes first: the producer has only seen the channel close.
        let blob = self.waiter.join(uploading).map_err(SegmentError::unwritten)?;
        let blob = produced.and(blob.ok_or_else(|| SegmentError::unwritten("its upload was abandoned")))?;
        self.source(store, blob, cached, false).map_err(SegmentError::unwritten)
    }

    fn spawn(&self, work: Box<dyn FnOnce() + Send>) -> io::Result<()> {
        let run = move || {
            // Only on Linux does each thread have its own priority.
            if cfg!(target_os = "linux") {
                let _optional = rustix::process::setpriority_process(None, MERGE_NICENESS);
            }
            CHARGED_NS.set(Some(0));
            work();
        };
        std::thread::Builder::new().name("state-merge".to_owned()).spawn(run).map(drop)
    }

    fn pace(&self) -> io::Result<()> {
        let Some(charged_ns) = CHARGED_NS.get() else { return self.waiter.check() };
        let ns = thread_processor_ns().saturating_sub(charged_ns);
        CHARGED_NS.set(Some(charged_ns + ns));
        self.shared.charge_processor(ns);
        let Some(until) = self.shared.allowance.pause_until() else { return self.waiter.check() };
        self.waiter.wait(async move {
            tokio::time::sleep_until(until).await;
            Ok(())
        })
    }

    fn now_ms(&self) -> i64 {
        wall_clock_ms()
    }

    fn warn(&self, text: &str) {
        self.shared.line(Level::Warn, "", text);
    }
}
