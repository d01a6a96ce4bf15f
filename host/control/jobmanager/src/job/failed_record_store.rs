//! Stores the failed records of jobs in their tenants' part of the cluster's storage: for each one a file, and perhaps
//! a capture, in `failed-records/JOB-SUBMISSION`. A name has all that it takes to decide about its file.
//!
//! Invariants:
//! - Only a vertex's current attempt changes its records.
//! - An attempt has deleted the records that it will meet again before it adds any. So each is there once.
//! - Of the records that were not skipped, each vertex keeps the last.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use millrace_job_core::JobView;
use millrace_metadata_core::JobRecord;
use millrace_protocol::{FAILED_COUNT_OPTION, FailedRecordReport, too_many_failed};
use millrace_storage::{CheckpointStore, StorageLocation};
use millrace_types::{AttemptId, CheckpointId, JobId, JobStatus, TenantId, VertexId, format_bytes, stored_bytes};

use crate::error::DispatcherError;
use crate::job::registry::JobRegistry;
use crate::job::views::task_manager_of;
use crate::options::JobManagerOptions;
use crate::records::Records;
use crate::tenancy::file_meter::FileMeter;
use crate::tenancy::folders;

/// Maximum size of a job's records, in bytes. Beyond it the job fails.
const RECORDS_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// Maximum size of a job's captures, in bytes. Beyond it the oldest are deleted.
const CAPTURES_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// The name of a file. They sort by time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Name {
    at_ms: u64,
    pub(crate) id: u64,
    vertex: VertexId,
    attempt: u32,
    after: u64,
    is_skipped: bool,
    pub(crate) is_capture: bool,
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { at_ms, id, vertex, attempt, after, .. } = self;
        let outcome = if self.is_skipped { "skipped" } else { "failed" };
        let kind = if self.is_capture { "capture" } else { "json" };
        write!(f, "{at_ms}-{id:016x}-{vertex}-{attempt}-{after}-{outcome}.{kind}")
    }
}

impl Name {
    /// Returns whether the record was skipped after the last checkpoint of a job that has failed.
    pub(crate) fn is_read_again(&self, job: &JobView) -> bool {
        let is_covered = job.checkpoints.latest_completed.as_ref().is_some_and(|last| last.id.0 > self.after);
        self.is_skipped && job.status == JobStatus::Failed && !is_covered
    }

    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(['-', '.']);
        let name = Self {
            at_ms: parts.next()?.parse().ok()?,
            id: u64::from_str_radix(parts.next()?, 16).ok()?,
            vertex: parts.next()?.parse().ok()?,
            attempt: parts.next()?.parse().ok()?,
            after: parts.next()?.parse().ok()?,
            is_skipped: parts.next()? == "skipped",
            is_capture: parts.next()? == "capture",
        };
        (name.to_string() == text).then_some(name)
    }
}

/// The files of one job.
#[derive(Clone)]
pub(crate) struct JobFolder {
    store: CheckpointStore,
    /// With their lengths.
    pub(crate) files: BTreeMap<Name, u64>,
}

impl JobFolder {
    async fn list(store: CheckpointStore) -> Result<Self, DispatcherError> {
        let objects = store.objects(None).await?;
        Ok(Self { store, files: objects.iter().filter_map(|it| Some((Name::parse(&it.path)?, it.bytes))).collect() })
    }

    /// Returns `None` if the file was deleted meanwhile.
    pub(crate) async fn read(&self, name: Name) -> Result<Option<Bytes>, DispatcherError> {
        Ok(self.store.read_start(&name.to_string(), CAPTURES_BYTES_MAX).await?)
    }

    async fn write(&mut self, name: Name, content: Bytes) -> Result<(), DispatcherError> {
        self.files.insert(name, content.len() as u64);
        Ok(self.store.write_once(&name.to_string(), vec![content]).await?)
    }

    /// Asks about each file, the newest first.
    async fn delete(&mut self, mut is_over: impl FnMut(&Name, u64) -> bool) -> Result<(), DispatcherError> {
        let over: Vec<_> =
            self.files.iter().rev().filter(|(name, bytes)| is_over(name, **bytes)).map(|it| *it.0).collect();
        if !over.is_empty() {
            self.store.delete(over.iter().map(Name::to_string).collect::<Vec<_>>()).await?;
        }
        over.iter().for_each(|name| _ = self.files.remove(name));
        Ok(())
    }

    async fn add(&mut self, report: FailedRecordReport) -> Result<(), DispatcherError> {
        let FailedRecordReport { id, at, attempt, after, is_skipped, count_max, json, capture } = report;
        let AttemptId { vertex, attempt, .. } = attempt;
        let name = Name { at_ms: at.0, id, vertex, attempt, after: after.0, is_skipped, is_capture: false };
        let others = self.files.iter().filter(|(other, _)| other.is_skipped && !other.is_capture && other.id != id);
        let (count, bytes) = others.fold((0, 0), |(count, sum), (_, bytes)| (count + 1, sum + bytes));
        if is_skipped && (count >= count_max || bytes >= RECORDS_BYTES_MAX) {
            let reason = match count >= count_max {
                true => format!("the job has skipped {count} records, as many as {FAILED_COUNT_OPTION} allows"),
                false => format!("the job's skipped records have reached the storage limit of {}", format_bytes(bytes)),
            };
            return Err(too_many_failed(&reason).into());
        }
        if let Some(capture) = capture {
            self.write(Name { is_capture: true, ..name }, capture).await?;
        }
        self.write(name, json).await?;
        let mut captured = 0;
        self.delete(|other, bytes| {
            captured += if other.is_capture { bytes } else { 0 };
            let is_replaced = !is_skipped && !other.is_skipped && other.vertex == vertex && other.id != id;
            is_replaced || (other.is_capture && captured > CAPTURES_BYTES_MAX)
        })
        .await
    }
}

/// A running job's folder; `None` until it is listed, and again after an error.
type Listed = Arc<tokio::sync::Mutex<Option<JobFolder>>>;

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct FailedRecordStore {
    options: Arc<JobManagerOptions>,
    records: Records,
    registry: JobRegistry,
    files: FileMeter,
    listed: Arc<Mutex<BTreeMap<(JobId, String), Listed>>>,
}

/// A job's id may be used again.
fn folder_name(job: &JobRecord) -> String {
    format!("{}-{}", job.submission.id, job.submission.submitted_at.0)
}

impl FailedRecordStore {
    pub(crate) fn new(
        options: Arc<JobManagerOptions>,
        records: Records,
        registry: JobRegistry,
        files: FileMeter,
    ) -> Self {
        Self { options, records, registry, files, listed: Arc::default() }
    }

    fn of_tenant(&self, tenant: &TenantId) -> StorageLocation {
        folders::failed_records(&self.options, tenant)
    }

    /// Lists a job's files; `None` if it has none.
    pub(crate) async fn list(&self, tenant: &TenantId, job: &JobRecord) -> Result<Option<JobFolder>, DispatcherError> {
        let id = (job.submission.id, folder_name(job));
        let listed = self.listed.lock().unwrap_or_else(PoisonError::into_inner).get(&id).cloned();
        if let Some(listed) = listed
            && let Some(folder) = &*listed.lock().await
        {
            return Ok(Some(folder.clone()));
        }
        match folders::open(&self.options.storage, &self.of_tenant(tenant).join(&folder_name(job))).await? {
            Some(store) => JobFolder::list(store).await.map(Some),
            None => Ok(None),
        }
    }

    /// Waits until an attempt may change its job's folder. The caller puts the folder back unless it fails.
    async fn take(
        &self,
        tenant: &TenantId,
        attempt: AttemptId,
    ) -> Result<(JobFolder, tokio::sync::OwnedMutexGuard<Option<JobFolder>>), DispatcherError> {
        // A task asks again, since this leader may yet adopt it.
        let unknown = || DispatcherError::Unavailable("the leader does not know this attempt of the task".to_owned());
        let name = self.records.state().job(tenant, attempt.job).map(|job| folder_name(job)).ok_or_else(unknown)?;
        let listed = {
            let mut all = self.listed.lock().unwrap_or_else(PoisonError::into_inner);
            all.retain(|(job, _), _| {
                self.registry.get(*job).is_some_and(|job| !job.view.borrow().status.is_terminal())
            });
            all.entry((attempt.job, name.clone())).or_default().clone()
        };
        let mut place = listed.lock_owned().await;
        let job = self.registry.of_tenant(tenant, attempt.job);
        job.and_then(|job| task_manager_of(&job.view.borrow(), attempt)).ok_or_else(unknown)?;
        let folder = match place.take() {
            Some(folder) => folder,
            None => {
                JobFolder::list(folders::create(&self.options.storage, &self.of_tenant(tenant).join(&name)).await?)
                    .await?
            }
        };
        Ok((folder, place))
    }

    pub(crate) async fn add(&self, tenant: &TenantId, mut report: FailedRecordReport) -> Result<(), DispatcherError> {
        let bytes = stored_bytes(report.json.len() as u64);
        match self.files.reserve_for(tenant, Some(report.attempt.job), bytes, bytes).await {
            // The job fails on this record anyway, and its own error matters more.
            Err(DispatcherError::OverQuota(_)) if !report.is_skipped => return Ok(()),
            reserved => reserved?,
        }
        if let Some(capture) = &report.capture
            && !self.files.reserve_spare(tenant, stored_bytes(capture.len() as u64)).await?
        {
            report.capture = None;
        }
        let (mut folder, mut place) = self.take(tenant, report.attempt).await?;
        folder.add(report).await?;
        self.records.touch_storage(tenant);
        *place = Some(folder);
        Ok(())
    }

    pub(crate) async fn rewind(
        &self,
        tenant: &TenantId,
        attempt: AttemptId,
        restored: CheckpointId,
    ) -> Result<(), DispatcherError> {
        let (mut folder, mut place) = self.take(tenant, attempt).await?;
        folder
            .delete(|name, _| {
                name.vertex == attempt.vertex && name.attempt < attempt.attempt && name.after >= restored.0
            })
            .await?;
        *place = Some(folder);
        Ok(())
    }

    /// Deletes the records of the jobs that the cluster has forgotten.
    pub(crate) async fn clean_up(&self, tenant: &TenantId) -> Result<(), DispatcherError> {
        let Some(store) = folders::open(&self.options.storage, &self.of_tenant(tenant)).await? else { return Ok(()) };
        let found = store.folders().await?;
        let known: BTreeSet<_> = self.records.state().jobs(tenant).map(|job| folder_name(job)).collect();
        for folder in found.iter().filter(|folder| !known.contains(*folder)) {
            store.delete_folder(folder).await?;
        }
        Ok(())
    }
}
