//! A task's side of the disk backend.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use millrace_protocol::StateBlob;
use millrace_state::{DiskHost, DiskOptions, Producer, SegmentError, SegmentSource};
use millrace_storage::{CheckpointStore, CheckpointStoreError};
use millrace_task_core::Folder;
use millrace_types::STATE_DISK_OPTION;
use tokio::sync::mpsc;

use super::block_cache::{BLOCK_BYTES, BlockCache, CacheSpace, CachedFile};
use super::remote::RemoteFile;
use super::stored::{Content, StoredSegment};
use crate::log::Level;
use crate::run::shared::wall_clock_ms;
use crate::run::uploads::{BlobReader, Writer, io_error};
use crate::run::waiting::Waiter;

/// Maximum number of chunks between the producer of a file and its upload.
const CHUNKS_MAX: usize = 8;

/// Beside a busy task, a merge gets about a quarter of the processor.
const MERGE_NICENESS: i32 = 5;

#[derive(Debug)]
pub(crate) struct TaskDisk {
    pub options: DiskOptions,
    writer: Writer,
    waiter: Waiter,
    cache_space: Arc<CacheSpace>,
    /// Only a task that has files in S3 takes a share of the space.
    cache: OnceLock<Arc<BlockCache>>,
    downloaded_bytes: AtomicU64,
}

impl TaskDisk {
    pub fn new(options: DiskOptions, cache_space: Arc<CacheSpace>, writer: Writer) -> Self {
        let waiter = writer.waiter.clone();
        Self { options, writer, waiter, cache_space, cache: OnceLock::new(), downloaded_bytes: AtomicU64::new(0) }
    }

    /// Opens a segment of a checkpoint or savepoint where it is. Blocks.
    pub fn open(
        &self,
        store: CheckpointStore,
        blob: &StateBlob,
    ) -> Result<Arc<dyn SegmentSource>, CheckpointStoreError> {
        let source = self.source(store, blob.clone(), None, true)?;
        source.prefetch(&[0..1, source.len().saturating_sub(BLOCK_BYTES)..source.len()]);
        Ok(source)
    }

    /// Copies a segment from S3 to this machine. Blocks.
    pub fn download(
        &self,
        store: &CheckpointStore,
        blob: &StateBlob,
    ) -> Result<Arc<dyn SegmentSource>, CheckpointStoreError> {
        let refused =
            |cause| CheckpointStoreError::Scratch { folder: self.options.folder.display().to_string(), cause };
        self.waiter.check().map_err(refused)?;
        let earlier_bytes = self.downloaded_bytes.fetch_add(blob.byte_len(), Ordering::Relaxed);
        if earlier_bytes.saturating_add(blob.byte_len()) > self.options.disk_bytes_max {
            let why = format!(
                "the local state files exceed {STATE_DISK_OPTION}; enable periodic checkpoints so that the job \
                     can keep them in S3"
            );
            return Err(refused(io::Error::other(why)));
        }
        Ok(Arc::new(BlobReader::open(store, blob)?))
    }

    fn add_cached_file(&self) -> CachedFile {
        let cache = self.cache.get_or_init(|| self.cache_space.add_cache());
        self.cache_space.divide();
        cache.add_file()
    }

    fn source(
        &self,
        store: CheckpointStore,
        blob: StateBlob,
        cached: Option<CachedFile>,
        is_shared: bool,
    ) -> Result<Arc<dyn SegmentSource>, CheckpointStoreError> {
        let (path, bytes) = match &blob {
            StateBlob::Inline(bytes) => return Ok(Arc::new(bytes.clone())),
            StateBlob::File { path, bytes, .. } => (path.as_str(), *bytes),
        };
        let name = store.full_name(path);
        let content = match store.open_in_place(path, bytes)? {
            Some(file) => Content::InFolder {
                is_on_network: file.is_on_network(),
                file: BlobReader::File { file: file.into(), name: name.clone() },
            },
            None => Content::Remote(RemoteFile {
                store: store.clone(),
                path: path.into(),
                bytes,
                cached: cached.unwrap_or_else(|| self.add_cached_file()),
                waiter: self.waiter.clone(),
            }),
        };
        let runtime = self.waiter.runtime.clone();
        Ok(Arc::new(StoredSegment { content, blob, name, is_shared: is_shared.into(), store, runtime }))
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
        let uploading = upload(store.clone(), path, self.writer.inline_bytes_max, received);
        let uploading = self.waiter.spawn(self.waiter.shared.write_counter().count(uploading));
        let cached = (!store.is_local()).then(|| self.add_cached_file());
        let mut uncached = Vec::new();
        let mut block = 0;
        let produced = produce(&mut |chunk| {
            if let Some(cached) = &cached {
                uncached.extend_from_slice(&chunk);
                let whole = uncached.len() as u64 / BLOCK_BYTES;
                cached.insert(block, uncached.drain(..(whole * BLOCK_BYTES) as usize).as_slice());
                block += whole;
            }
            chunks.blocking_send(Some(chunk)).map_err(io::Error::other)
        });
        if let Some(cached) = &cached {
            cached.insert(block, &uncached);
        }
        let produced = produced.and_then(|()| chunks.blocking_send(None).map_err(SegmentError::unwritten));
        drop(chunks);
        // The upload's error comes first: the producer has only seen the channel close.
        let blob = self.waiter.join(uploading).map_err(SegmentError::unwritten)?;
        let blob = produced.and(blob.ok_or_else(|| SegmentError::unwritten("its upload was abandoned")))?;
        self.source(store, blob, cached, false).map_err(SegmentError::unwritten)
    }

    fn spawn(&self, work: Box<dyn FnOnce() + Send>) -> io::Result<()> {
        let waiter = self.waiter.clone();
        let cache_space = Arc::clone(&self.cache_space);
        let run = move || {
            // Scratch files may have taken much of the disk since the last upload.
            cache_space.divide();
            millrace_os::process::lower_thread_priority(MERGE_NICENESS);
            waiter.charged(work);
        };
        std::thread::Builder::new().name("state-merge".to_owned()).spawn(run).map(drop)
    }

    fn pace(&self) -> io::Result<()> {
        self.waiter.pace()
    }

    fn now_ms(&self) -> i64 {
        wall_clock_ms()
    }

    fn warn(&self, text: &str) {
        self.waiter.shared.line(Level::Warn, "", text);
    }
}
