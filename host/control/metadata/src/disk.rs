//! The thread that writes the file, and the handling of its failures.
//!
//! Invariants:
//! - Writes happen one after the other, in the order of the requests. Each is answered once it is on disk.
//! - After a failed write nothing more is written, since the state of the file is unknown. [`Fault`] reports that to
//!   the whole process.

use std::sync::Arc;
use std::thread::JoinHandle;

use tokio::sync::{mpsc, oneshot, watch};

use crate::error::MetadataError;
use crate::store::{FileCopy, ReplaceError, Store, Write, WriteError};

/// Maximum number of queued writes. Raft waits for each write, except for snapshot writes.
const WRITES_MAX: usize = 16;

/// The fatal error of the metadata store, if one has occurred. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct Fault {
    cause: Arc<watch::Sender<Option<MetadataError>>>,
}

impl Default for Fault {
    fn default() -> Self {
        Self { cause: Arc::new(watch::channel(None).0) }
    }
}

impl Fault {
    /// Reports a failure. The first one is kept.
    pub(crate) fn report(&self, cause: &MetadataError) {
        self.cause.send_if_modified(|known| {
            let first = known.is_none();
            if first {
                tracing::error!(%cause, "the metadata store is stopping");
                *known = Some(cause.clone());
            }
            first
        });
    }

    pub(crate) fn cause(&self) -> Option<MetadataError> {
        self.cause.borrow().clone()
    }

    /// Waits for a failure.
    pub(crate) async fn wait(&self) -> MetadataError {
        let mut cause = self.cause.subscribe();
        match cause.wait_for(Option::is_some).await.map(|cause| cause.clone()) {
            Ok(Some(cause)) => cause,
            // Cannot happen, as this struct owns the sender.
            _ => std::future::pending().await,
        }
    }
}

enum Change {
    Write(Write),
    Replace(Box<FileCopy>),
}

struct Job {
    change: Change,
    reply: oneshot::Sender<Result<(), MetadataError>>,
}

/// A handle to the thread that writes the file. Clones share the thread.
#[derive(Debug, Clone)]
pub(crate) struct Disk {
    jobs: mpsc::Sender<Job>,
    pub(crate) store: Store,
    pub(crate) fault: Fault,
}

impl Disk {
    /// Starts the thread, which ends when all clones are gone.
    pub(crate) fn start(store: Store, fault: Fault) -> std::io::Result<(Self, JoinHandle<()>)> {
        let (jobs, mut queue) = mpsc::channel::<Job>(WRITES_MAX);
        let mut writer = Writer { store: store.clone(), fault: fault.clone(), poison: None };
        let thread = std::thread::Builder::new().name("metadata-log".to_owned());
        let thread = thread.spawn(move || {
            while let Some(Job { change, reply }) = queue.blocking_recv() {
                // The caller may have stopped waiting.
                let _ = reply.send(writer.apply(change));
            }
        })?;
        Ok((Self { jobs, store, fault }, thread))
    }

    /// Writes, and returns once the write is on disk.
    pub(crate) async fn write(&self, write: Write) -> Result<(), MetadataError> {
        self.change(Change::Write(write)).await
    }

    /// Completes a copy between two writes, and replaces the file with it. Only some failures stop the store.
    pub(crate) async fn replace(&self, copy: FileCopy) -> Result<(), MetadataError> {
        self.change(Change::Replace(Box::new(copy))).await
    }

    async fn change(&self, change: Change) -> Result<(), MetadataError> {
        let (reply, answer) = oneshot::channel();
        self.jobs.send(Job { change, reply }).await.map_err(|_| self.gone())?;
        answer.await.map_err(|_| self.gone())?
    }

    pub(crate) fn downgrade(&self) -> WeakDisk {
        WeakDisk(self.jobs.downgrade())
    }

    /// Returns the error for a panic of the thread: redb panics on a corrupt file.
    fn gone(&self) -> MetadataError {
        let cause = MetadataError::corrupt(self.store.path(), "it is inconsistent");
        self.fault.report(&cause);
        cause
    }

    /// Reports a fatal error, which stops the metadata store. Returns the same error.
    pub(crate) fn fail(&self, cause: MetadataError) -> MetadataError {
        self.fault.report(&cause);
        cause
    }
}

/// A handle that does not keep the thread and the file open.
#[derive(Debug)]
pub(crate) struct WeakDisk(mpsc::WeakSender<Job>);

impl WeakDisk {
    /// As [`Disk::write`].
    pub(crate) async fn write(&self, write: Write) -> Result<(), MetadataError> {
        let (reply, answer) = oneshot::channel();
        let jobs = self.0.upgrade().ok_or(MetadataError::Closed)?;
        jobs.send(Job { change: Change::Write(write), reply }).await.map_err(|_| MetadataError::Closed)?;
        drop(jobs);
        answer.await.map_err(|_| MetadataError::Closed)?
    }
}

struct Writer {
    store: Store,
    fault: Fault,
    poison: Option<Arc<redb::Error>>,
}

impl Writer {
    fn apply(&mut self, change: Change) -> Result<(), MetadataError> {
        let path = || self.store.path().to_owned();
        if let Some(cause) = &self.poison {
            return Err(MetadataError::Poisoned { path: path(), cause: Arc::clone(cause) });
        }

        let outcome = match change {
            Change::Write(write) => self.store.write(&write),
            Change::Replace(copy) => match self.store.replace_with(*copy) {
                Ok(()) => Ok(()),
                Err(ReplaceError::Undecided(cause)) => Err(cause.into()),
                Err(ReplaceError::Unchanged(cause)) => {
                    return Err(MetadataError::Internal(format!("its copy cannot be completed: {cause}")));
                }
            },
        };
        let failure = match outcome {
            Ok(()) => return Ok(()),
            Err(WriteError::Encode(cause)) => MetadataError::Internal(format!("encoding: {cause}")),
            Err(WriteError::Write(cause)) => {
                let path = path();
                let cause = Arc::new(cause);
                self.poison = Some(Arc::clone(&cause));
                MetadataError::WriteFailed { path, cause }
            }
        };
        self.fault.report(&failure);
        Err(failure)
    }
}
