//! The logs of tasks: the output of guests and `print` sinks, by job, vertex and subtask.
//!
//! Invariants:
//! - Writers never wait for a disk: lines go through a bounded queue. If the queue is full, lines are dropped, and the
//!   log says how many.
//! - A subtask's log has at most two files of [`LOG_FILE_BYTES_MAX`]. Logs of at most [`LOG_JOBS_MAX`] jobs are kept,
//!   in addition to those of running jobs.
//! - A reader sees every line that was queued before it asked.

mod files;
mod reader;
mod recent;

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use millrace_protocol::LogRequest;
use millrace_types::{JobId, TenantId, Timestamp, VertexId};
use tokio::sync::{mpsc, oneshot};

use crate::error::TaskManagerError;
use files::LogFiles;
use recent::RecentLogs;

/// Maximum size of one file of a subtask's log, in bytes. A full file is rotated, and one rotated file is kept.
pub const LOG_FILE_BYTES_MAX: u64 = 8 * 1024 * 1024;

/// Maximum number of jobs whose logs are kept.
pub const LOG_JOBS_MAX: usize = 100;

/// Capacity of the queue of lines to write, for all tasks.
const QUEUE_LINES_MAX: usize = 8 * 1024;

/// Maximum length of a line, in bytes; the rest is cut off. Sinks print records, which may be as long as a batch.
const LINE_BYTES_MAX: usize = 64 * 1024;

/// The subtask that a log belongs to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LogKey {
    pub tenant: TenantId,
    pub job: JobId,
    pub vertex: VertexId,
    pub subtask: u32,
}

/// Severity of a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Level {
    Error,
    Warn,
    Info,
    Debug,
}

impl Level {
    /// Returns the level's name, padded to a fixed width.
    const fn as_str(self) -> &'static str {
        match self {
            Self::Error => "ERROR",
            Self::Warn => "WARN ",
            Self::Info => "INFO ",
            Self::Debug => "DEBUG",
        }
    }
}

/// A command for the writing thread.
enum Order {
    /// A task has started. The job's logs are kept while the task runs.
    Open(Arc<LogKey>),
    Line(Arc<LogKey>, String),
    /// The task has ended.
    Close(Arc<LogKey>),
    /// Delete the logs of a tenant.
    Delete(TenantId),
    /// Flush all files, then answer.
    Flush(oneshot::Sender<()>),
}

/// The logs of a TaskManager. Cheap to clone; the writing thread ends with the last clone.
#[derive(Debug, Clone)]
pub(crate) struct TaskLogs {
    orders: mpsc::Sender<Order>,
    root: Arc<PathBuf>,
    dropped: Arc<AtomicU64>,
    recent: Arc<Mutex<RecentLogs>>,
}

impl TaskLogs {
    /// Starts the writing thread. Logs are stored in `root`.
    pub(crate) fn start(root: PathBuf) -> Result<Self, TaskManagerError> {
        std::fs::create_dir_all(&root)
            .map_err(|source| TaskManagerError::LogDirectory { path: root.clone(), source })?;
        let (orders, receiver) = mpsc::channel(QUEUE_LINES_MAX);
        let files = LogFiles::new(root.clone());
        std::thread::Builder::new()
            .name("millrace-task-log".to_owned())
            .spawn(move || write_out(receiver, files))
            .map_err(TaskManagerError::Thread)?;
        Ok(Self { orders, root: Arc::new(root), dropped: Arc::default(), recent: Arc::default() })
    }

    pub(crate) fn recent(&self) -> MutexGuard<'_, RecentLogs> {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens the log of a task that starts.
    pub(crate) async fn open(&self, key: LogKey, parallelism: u32) -> TaskLog {
        let key = Arc::new(key);
        // If the thread is gone, readers get an error; writers ignore it.
        let _ = self.orders.send(Order::Open(Arc::clone(&key))).await;
        let suffix = format!("({}/{parallelism})", key.subtask + 1);
        TaskLog { key, suffix, logs: self.clone(), dropped: AtomicU64::new(0) }
    }

    /// Returns the newest lines of a job's tasks.
    pub(crate) async fn read(&self, wanted: LogRequest) -> Result<String, TaskManagerError> {
        let (done, written) = oneshot::channel();
        self.orders.send(Order::Flush(done)).await.map_err(|_| TaskManagerError::Stopped)?;
        written.await.map_err(|_| TaskManagerError::Stopped)?;
        let folder = files::job_folder(&self.root, &wanted.tenant, wanted.job);
        let reading = tokio::task::spawn_blocking(move || reader::read(&folder, &wanted));
        reading.await.map_err(|_| TaskManagerError::Stopped)
    }

    pub(crate) async fn delete(self, tenant: TenantId) {
        // The thread ends only with the process.
        let _ = self.orders.send(Order::Delete(tenant)).await;
    }

    /// Returns the number of lines dropped because the queue was full.
    pub(crate) fn lines_dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }
}

/// The log of one task. Closed when dropped.
#[derive(Debug)]
pub(crate) struct TaskLog {
    key: Arc<LogKey>,
    suffix: String,
    logs: TaskLogs,
    /// Lines dropped since the last one that was queued.
    dropped: AtomicU64,
}

impl TaskLog {
    /// Writes a line on behalf of an operator. Never waits.
    pub(crate) fn line(&self, now: Timestamp, level: Level, operator: &str, text: &str) {
        let dropped = self.dropped.swap(0, Ordering::Relaxed);
        if dropped > 0 {
            let text =
                format!("{dropped} lines were dropped: they were logged faster than they could be written to disk");
            self.queue(now, Level::Warn, operator, &text, dropped);
        }
        self.queue(now, level, operator, text, 0);
    }

    /// Queues a line. `counted` is the number of dropped lines that this line reports, or 0 for an ordinary line.
    fn queue(&self, now: Timestamp, level: Level, operator: &str, text: &str, counted: u64) {
        let text = if text.len() > LINE_BYTES_MAX { &text[..text.floor_char_boundary(LINE_BYTES_MAX)] } else { text };
        // A tab marks continuation lines, so that readers can tell them from new entries.
        let text = text.trim_end_matches(['\r', '\n']).replace('\n', "\n\t");
        let line = format!("{} {} {operator} {}: {text}\n", now.rfc3339(), level.as_str(), self.suffix);
        if self.logs.orders.try_send(Order::Line(Arc::clone(&self.key), line.clone())).is_ok() {
            self.logs.recent().add(self.key.job, self.key.vertex, self.key.subtask, line);
        } else {
            self.dropped.fetch_add(counted.max(1), Ordering::Relaxed);
            self.logs.dropped.fetch_add(u64::from(counted == 0), Ordering::Relaxed);
        }
    }
}

impl Drop for TaskLog {
    fn drop(&mut self) {
        // If the queue is full, the job counts as running until the process ends, and its logs are kept.
        let _ = self.logs.orders.try_send(Order::Close(Arc::clone(&self.key)));
    }
}

/// Runs the writing thread.
fn write_out(mut orders: mpsc::Receiver<Order>, mut files: LogFiles) {
    loop {
        let order = match orders.try_recv() {
            Ok(order) => order,
            Err(_) => {
                // The queue is empty: flushes, so that readers see everything before the thread sleeps.
                files.flush();
                match orders.blocking_recv() {
                    Some(order) => order,
                    None => return,
                }
            }
        };
        match order {
            Order::Open(key) => files.open(&key),
            Order::Line(key, line) => files.write(&key, &line),
            Order::Close(key) => files.close(&key),
            Order::Delete(tenant) => files.delete(&tenant),
            Order::Flush(done) => {
                files.flush();
                // The reader may have stopped waiting.
                let _ = done.send(());
            }
        }
    }
}

#[cfg(test)]
mod tests;
