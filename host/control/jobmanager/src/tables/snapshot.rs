//! Opens the files that a table has in one checkpoint. Readers of the same checkpoint share them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use millrace_connector_api::table::{ROWS_STATE, Table};
use millrace_job_core::CheckpointView;
use millrace_protocol::Note;
use millrace_rest_api::DataWarning;
use millrace_sandbox::QueryBudget;
use millrace_state::{SegmentError, SegmentInput, StateFiles};
use millrace_storage::StorageAccess;
use millrace_table_core::TableCheckpoint;
use millrace_types::{CheckpointId, JobId, TenantId, Timestamp};
use tokio::runtime::Handle;
use tokio::sync::{OnceCell, Semaphore};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::health::{TableHealth, error_line};
use super::readers::Pinned;
use super::warnings;
use crate::checkpoints::checkpoint_files;
use crate::checkpoints::stored_file::StoredFiles;
use crate::error::{DispatcherError, lost_task};

/// Maximum number of the leader's threads that read tables. The metadata log and checkpoints need the others.
const THREADS_MAX: usize = 4;
/// How long files stay open without a new reader, and for how many tables.
const IDLE_MAX: Duration = Duration::from_secs(2);
const OPEN_TABLES_MAX: usize = 32;

type Shared = Arc<OnceCell<Arc<Opened>>>;
/// Each with the time of its last reader.
type OpenTables = BTreeMap<Key, (Shared, Instant)>;

/// A table outlasts the record of its job, whose id any tenant may then use again.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    tenant: TenantId,
    job: JobId,
    submitted_at: Timestamp,
    checkpoint: CheckpointId,
    uid: String,
}

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Snapshots {
    storage: StorageAccess,
    runtime: Handle,
    threads: Arc<Semaphore>,
    open: Arc<Mutex<OpenTables>>,
}

/// Adds nulls to the rows that were written before their table gained columns.
#[derive(Clone, Default)]
pub(super) struct Padding(Option<Arc<Table>>);

impl Padding {
    /// A damaged value becomes an empty one, which its reader reports.
    pub(super) fn apply<'a>(&self, value: &'a [u8]) -> Cow<'a, [u8]> {
        match &self.0 {
            Some(table) => Cow::Owned(table.with_all_columns(value).unwrap_or_default()),
            None => Cow::Borrowed(value),
        }
    }
}

struct Opened {
    table: Table,
    padding: Padding,
    files: StateFiles,
    is_local: bool,
    taken_at: Timestamp,
    job_warnings: Vec<DataWarning>,
}

/// A table as one checkpoint has it; cheap to clone.
#[derive(Clone)]
pub struct TableSnapshot {
    snapshots: Snapshots,
    opened: Arc<Opened>,
    pinned: Arc<Pinned>,
    health: Option<Arc<TableHealth>>,
    warnings: Arc<[DataWarning]>,
    /// Why the version that should replace these rows has failed.
    pub(super) rebuild_error: Option<String>,
    /// The newest checkpoint with these rows. While the job is idle, it is later than the one that was written.
    confirmed_by: Option<Arc<CheckpointView>>,
}

impl Snapshots {
    pub(crate) fn new(storage: StorageAccess, runtime: Handle) -> Self {
        Self { storage, runtime, threads: Arc::new(Semaphore::new(THREADS_MAX)), open: Arc::default() }
    }

    fn lock(&self) -> MutexGuard<'_, OpenTables> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn sweep(&self) {
        self.lock().retain(|_, (_, used_at)| used_at.elapsed() < IDLE_MAX);
    }

    pub(crate) async fn open(
        &self,
        tenant: &TenantId,
        name: &str,
        pinned: Pinned,
    ) -> Result<TableSnapshot, DispatcherError> {
        let checkpoint = &pinned.checkpoint;
        let shared = {
            let mut open = self.lock();
            let key = Key {
                tenant: tenant.clone(),
                job: checkpoint.job,
                submitted_at: checkpoint.submitted_at,
                checkpoint: checkpoint.pointer.id,
                uid: checkpoint.uid.clone(),
            };
            let shared = open.remove(&key).map(|(shared, _)| shared).unwrap_or_default();
            if open.len() >= OPEN_TABLES_MAX {
                let oldest = open.values().map(|(_, used_at)| *used_at).min();
                open.retain(|_, (_, used_at)| Some(*used_at) != oldest);
            }
            open.insert(key, (Arc::clone(&shared), Instant::now()));
            shared
        };
        let opened = Arc::clone(shared.get_or_try_init(|| Box::pin(self.open_files(name, checkpoint))).await?);
        Ok(TableSnapshot {
            snapshots: self.clone(),
            opened,
            pinned: Arc::new(pinned),
            health: None,
            warnings: Arc::default(),
            rebuild_error: None,
            confirmed_by: None,
        })
    }

    async fn open_files(&self, name: &str, at: &TableCheckpoint) -> Result<Arc<Opened>, DispatcherError> {
        let table = at.columns.schema.parse().and_then(|row_type| Table::new(name, row_type, &at.columns.key));
        let table = table.map_err(DispatcherError::Internal)?;
        let stored = checkpoint_files::read_pointer(&self.storage, at.job, &at.pointer).await;
        let checkpoint = stored.map_err(|failure| unreadable(name, &failure))?.checkpoint;
        let job_folder = checkpoint_files::parse(&at.pointer.folder)?.parent().to_string();
        let state =
            checkpoint.operators.get(&at.uid).filter(|state| state.subtasks.len() == state.parallelism as usize);
        let state = state.ok_or_else(|| unreadable(name, &format!("{} lacks some of its rows", at.pointer.folder)))?;
        let segments: Vec<_> = state.subtasks.values().flat_map(|subtask| subtask.keyed.clone()).collect();
        let has_gained_columns = state.subtasks.values().any(|subtask| Note::Columns.is_in(&subtask.fingerprints));
        let padding = Padding(has_gained_columns.then(|| Arc::new(table.clone())));
        let max_parallelism = state.max_parallelism;
        let job_warnings = warnings::of_checkpoint(&checkpoint);

        let storage = self.storage.clone();
        let reading = self.begin(move || {
            let store = storage.open_at(checkpoint.folder.as_deref().unwrap_or(&job_folder))?;
            let mut files = StoredFiles::new(&store);
            let mut inputs = Vec::new();
            for segment in segments {
                inputs.push(SegmentInput { source: files.open(segment.blob)?, key_groups: segment.key_groups });
            }
            let is_local = files.are_local;
            let files = StateFiles::open(inputs, max_parallelism, ROWS_STATE);
            let files = files.map_err(|error| unreadable(&table.name, &error))?;
            Ok(Arc::new(Opened { is_local, table, padding, files, job_warnings, taken_at: checkpoint.triggered_at }))
        });
        reading.await.finish().await
    }

    /// Waits for a thread.
    async fn begin<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, DispatcherError> + Send + 'static,
    ) -> Reading<T> {
        let thread = Arc::clone(&self.threads).acquire_owned().await;
        let query = QueryBudget::current();
        Reading::Started(self.runtime.spawn_blocking(move || {
            // The work goes on if the reader hangs up, so it is what holds the permit.
            let _thread = thread;
            match query {
                Some(query) => query.measure(work),
                None => work(),
            }
        }))
    }
}

/// A read of files, which another thread may still be carrying out.
pub(super) enum Reading<T> {
    Started(JoinHandle<Result<T, DispatcherError>>),
    Done(Result<T, DispatcherError>),
}

impl<T> Reading<T> {
    pub(super) async fn finish(self) -> Result<T, DispatcherError> {
        let task = match self {
            Self::Started(task) => task,
            Self::Done(outcome) => return outcome,
        };
        task.await.map_err(|error| match error.is_cancelled() {
            true => DispatcherError::NotLeading("this JobManager is no longer the leader: retry the read".to_owned()),
            false => lost_task(&error),
        })?
    }
}

fn unreadable(table: &str, reason: &dyn std::fmt::Display) -> DispatcherError {
    DispatcherError::Unavailable(format!("the table \"{table}\" cannot be read: {reason}"))
}

impl TableSnapshot {
    pub fn table(&self) -> &Table {
        &self.opened.table
    }

    pub(super) fn confirmed_by(self, confirmed_by: Option<Arc<CheckpointView>>) -> Self {
        Self { confirmed_by, ..self }
    }

    pub(super) fn with_health(self, health: TableHealth, warnings: Vec<DataWarning>) -> Self {
        Self { health: Some(Arc::new(health)), warnings: warnings.into(), ..self }
    }

    /// Returns how up to date the table was when it was opened. The later snapshots of a follower do not say.
    pub fn health(&self) -> Option<&TableHealth> {
        self.health.as_deref()
    }

    pub(super) fn job_warnings(&self) -> &[DataWarning] {
        &self.opened.job_warnings
    }

    /// Returns why the rows may be wrong or incomplete. Like the health, a follower gets this only once.
    pub fn warnings(&self) -> &[DataWarning] {
        &self.warnings
    }

    /// Returns what a reader has to know about the rows: nothing if they are up to date and complete.
    pub(crate) fn notices(&self) -> Vec<String> {
        let name = &self.table().name;
        let status = self.health().and_then(|health| health.notice(name));
        let warnings = self.warnings.iter().map(|warning| format!("the table \"{name}\" may be inaccurate. {warning}"));
        let rebuild = self.rebuild_error.as_deref().map(|error| {
            format!(
                "the table \"{name}\" keeps its earlier version, because its rebuild has failed: {}",
                error_line(error)
            )
        });
        status.into_iter().chain(rebuild).chain(warnings).collect()
    }

    /// Returns how many failed records the table's jobs had skipped by this checkpoint.
    pub fn skipped_records(&self) -> u64 {
        warnings::skipped_records(self.job_warnings())
    }

    pub(super) fn padding(&self) -> Padding {
        self.opened.padding.clone()
    }

    /// Fails if a query was planned for other columns.
    pub(crate) fn check_columns(&self, schema: &str, key: &[String]) -> Result<(), DispatcherError> {
        let table = self.table();
        if schema.parse().as_ref() == Ok(&*table.row_type) && table.key() == key {
            return Ok(());
        }
        Err(DispatcherError::Unavailable(format!("the table \"{}\" has just changed: try again", table.name)))
    }

    pub(crate) fn damaged(&self) -> DispatcherError {
        DispatcherError::Internal(format!("a row of the table \"{}\" is damaged", self.table().name))
    }

    pub(crate) fn is_of(&self, checkpoint: &TableCheckpoint) -> bool {
        self.pinned.checkpoint.pointer == checkpoint.pointer
    }

    pub fn job(&self) -> JobId {
        self.pinned.checkpoint.job
    }

    pub fn checkpoint(&self) -> CheckpointId {
        self.confirmed_by.as_ref().map_or(self.pinned.checkpoint.pointer.id, |newest| newest.id)
    }

    /// Returns when the checkpoint began. The table reflects what the sources had read by then.
    pub fn taken_at(&self) -> Timestamp {
        self.confirmed_by.as_ref().map_or(self.opened.taken_at, |newest| newest.triggered_at)
    }

    /// Returns the size of its files. They also have replaced rows, until those are merged.
    pub fn bytes(&self) -> u64 {
        self.opened.files.bytes()
    }

    /// Returns whether [`Self::read_here`] may be used.
    pub(super) fn is_local(&self) -> bool {
        self.opened.is_local
    }

    /// Reads its files on this thread.
    pub(super) fn read_here<T>(&self, read: impl FnOnce(&StateFiles) -> Result<T, SegmentError>) -> Reading<T> {
        Reading::Done(read(&self.opened.files).map_err(|error| unreadable(&self.table().name, &error)))
    }

    /// Reads its files, and those of an earlier snapshot, on another thread.
    pub(super) async fn begin_reading<T: Send + 'static>(
        &self,
        earlier: Option<&Self>,
        read: impl FnOnce(&StateFiles, Option<&StateFiles>) -> Result<T, SegmentError> + Send + 'static,
    ) -> Reading<T> {
        let own = Arc::clone(&self.opened);
        let earlier = earlier.map(|earlier| Arc::clone(&earlier.opened));
        let work = move || {
            read(&own.files, earlier.as_ref().map(|earlier| &earlier.files))
                .map_err(|error| unreadable(&own.table.name, &error))
        };
        self.snapshots.begin(work).await
    }
}
