//! Executes the commands of a job's checkpoint coordinator.
//!
//! Invariants: a checkpoint's files are written before its pointer. If the outcome of a pointer's write is unknown, the
//! core asks whether the pointer is stored. The log orders that read after the write.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::FutureExt;
use millrace_job_core::{Command, CompletedCheckpoint, Input, JobSpec, RequestId, SnapshotLocation, WriteId};
use millrace_metadata_core::{CheckpointPointer, Command as MetadataCommand, JobCode as RecordedCode};
use millrace_storage::{StorageAccess, StorageLocation};
use millrace_types::{
    CheckpointId, CrashPoint, CrashPoints, Failure, FailureKind, JobId, SnapshotKind, TenantId, TriggerId,
};

use super::JobMaster;
use super::inbox::{Described, MasterInput};
use super::retries::keep_trying;
use super::undecided::Write;
use crate::checkpoints::checkpoint_files::{self, Written};
use crate::checkpoints::description::Description;
use crate::checkpoints::users::FolderUsers;
use crate::job::operations::{Kind, OperationKey, Outcome};
use crate::mandates::Mandate;
use crate::options::JobManagerOptions;
use crate::records::Records;
use crate::tables::readers::Readers;

/// Maximum number of descriptions that wait for their pointer. This covers all checkpoints and savepoints that can be
/// in progress at once.
const DESCRIBED_MAX: usize = 64;

/// Access to the files of checkpoints.
#[derive(Clone)]
pub(crate) struct CheckpointStore {
    pub(crate) options: Arc<JobManagerOptions>,
    pub(crate) folders: FolderUsers,
    pub(crate) readers: Readers,
}

impl JobMaster {
    pub(super) fn execute_checkpoint(&mut self, command: Command) {
        let store = self.checkpoints.clone();
        let records = self.records.clone();
        let spec = self.spec.clone();
        match command {
            Command::StoreCheckpoint { checkpoint } => {
                let (id, is_savepoint) = (checkpoint.id, checkpoint.kind.is_savepoint());
                self.turns.note_stored_checkpoint();
                let write = self.store(checkpoint);
                // A savepoint is valid without a pointer.
                if !is_savepoint {
                    self.undecided.add(id, write);
                }
            }
            Command::PersistCheckpoint { write, checkpoint, location, retained, upgrade, is_move } => {
                self.undecided.remove(checkpoint);
                // Keep the entry: if the write's outcome is unknown, the same pointer may be written again.
                let mut described = self.described.get(&checkpoint).cloned();
                // The pointer shows that the tasks have stopped there. The description does not.
                described.iter_mut().filter(|_| is_move).for_each(|described| described.kind = SnapshotKind::Move);
                let code = upgrade.map(|request| {
                    let order = self.upgrades.get(&request);
                    order.map(|order| order.recorded.clone()).ok_or_else(|| not_recorded(request))
                });
                let crash_points = store.options.crash_points.clone();
                self.beside(persist(records, crash_points, spec, write, described, location, retained, code));
            }
            Command::ReadPointer { checkpoint } => {
                self.beside(read_pointer(records, spec, checkpoint));
            }
            Command::ReserveCheckpointIds { write, upto } => {
                self.beside(reserve(records, spec, write, upto));
            }
            Command::ListFiles => {
                let inbox = self.inbox.clone();
                tokio::spawn(async move {
                    match list_files(&store.options.storage, &records, &spec).await {
                        Ok(files) => drop(inbox.send(Input::FilesListed { files }).await),
                        Err(failure) => tracing::warn!(
                            job = %spec.job, %failure, "cleanup of orphaned files is postponed to the next restart"
                        ),
                    }
                });
            }
            Command::DeleteFiles { paths } => {
                let readers_gone = store.readers.departure(spec.job, self.newest_checkpoint());
                let deletion = keep_trying(spec.job, self.inbox.clone(), move || {
                    delete_files(store.clone(), spec.clone(), paths.clone())
                });
                tokio::spawn(readers_gone.then(|()| deletion));
            }
            Command::DeleteCheckpoint { checkpoint, location } => {
                self.undecided.remove(checkpoint);
                let readers_gone =
                    store.readers.departure(spec.job, self.newest_checkpoint().filter(|id| *id != checkpoint));
                let deletion = keep_trying(spec.job, self.inbox.clone(), move || {
                    delete(store.clone(), spec.clone(), checkpoint, location.clone())
                });
                self.deletions.spawn(readers_gone.then(|()| deletion));
            }
            Command::DeleteAllCheckpoints => {
                let readers_gone = store.readers.departure(spec.job, None);
                tokio::spawn(
                    readers_gone.then(async move |()| delete_own(&store.options.storage, &records, &spec).await),
                );
            }
            Command::SavepointEnded { request, result } => {
                self.answer(request, result);
            }
            Command::TryUpgrade { request, samples, allow_non_restored_state } => {
                self.try_upgrade(request, samples, allow_non_restored_state);
            }
            Command::UpgradeEnded { request, result } => {
                self.upgrade_ended(request, result);
            }
            other => {
                debug_assert!(false, "{other:?} has nothing to do with checkpoints");
            }
        }
    }

    /// Deletes the checkpoints that the job's end has aborted, as soon as their descriptions are written.
    pub(super) fn delete_undecided(&mut self) {
        let job = self.spec.job;
        for write in self.undecided.take_all() {
            let options = self.checkpoints.options.clone();
            self.deletions.spawn(async move {
                let Ok(Some(location)) = write.await else { return };
                match checkpoint_files::parse(&location) {
                    Ok(folder) => log(job, checkpoint_files::delete_folder(&options.storage, &folder).await),
                    Err(failure) => log(job, Err(failure)),
                }
            });
        }
    }

    fn newest_checkpoint(&self) -> Option<CheckpointId> {
        Some(self.records.state().job(&self.spec.tenant, self.spec.job)?.checkpoints.last()?.id)
    }

    /// Writes a description in the background, without blocking the outbox.
    fn store(&self, checkpoint: Arc<CompletedCheckpoint>) -> Write {
        let store = self.checkpoints.clone();
        let spec = self.spec.clone();
        let inbox = self.inbox.clone();
        let counter = self.records.writes.of(&spec.tenant, Some(spec.job));
        tokio::spawn(async move {
            let CompletedCheckpoint { id, kind, completed_at, .. } = *checkpoint;
            let description =
                Description { tenant: spec.tenant.clone(), job: spec.job, checkpoint: (*checkpoint).clone() };
            let written = counter.count(write(&store.options.storage, &spec, &description)).await;
            let location = written.as_ref().ok().map(|written| written.folder.clone());
            let outcome = match written {
                Ok(written) => MasterInput::Described(Described { id, kind, completed_at, written }),
                Err(failure) => {
                    tracing::warn!(job = %spec.job, checkpoint = %id, %failure, "cannot write checkpoint metadata");
                    let result = Err(failure.to_string());
                    MasterInput::Core(Input::CheckpointStored { checkpoint: id, result })
                }
            };
            inbox.deliver(outcome).await;
            location
        })
    }

    /// Keeps the data for the pointer of a checkpoint whose description is durable.
    pub(super) fn described(&mut self, described: Described) -> Input {
        let checkpoint = described.id;
        let location = described.written.folder.as_str().into();
        self.described.insert(checkpoint, described);
        while self.described.len() > DESCRIBED_MAX {
            // The oldest entry is not needed: its pointer is written, or it was aborted, or it is a savepoint.
            self.described.pop_first();
        }
        Input::CheckpointStored { checkpoint, result: Ok(location) }
    }

    /// Reports the outcome of a savepoint or checkpoint to the operation that requested it.
    fn answer(&self, request: RequestId, result: Result<SnapshotLocation, Failure>) {
        let key = OperationKey {
            tenant: self.spec.tenant.clone(),
            job: Some(self.spec.job),
            trigger: TriggerId::from_bytes(request.0.to_be_bytes()),
        };
        self.records.touch_storage(&self.spec.tenant);
        self.operations.end(&key, |kind| match (result, kind) {
            (Ok(done), Kind::Checkpoint) => Outcome::Checkpoint { id: done.checkpoint.0 },
            (Ok(done), _) => Outcome::Savepoint { location: done.location.into() },
            (Err(failure), _) => Outcome::Failed(Box::new(failure)),
        });
    }
}

/// Returns the folder of the job's checkpoints.
fn job_folder(spec: &JobSpec) -> Result<StorageLocation, Failure> {
    checkpoint_files::parse(&spec.settings.checkpoints.folder)
}

async fn write(storage: &StorageAccess, spec: &JobSpec, description: &Description) -> Result<Written, Failure> {
    checkpoint_files::write(storage, &job_folder(spec)?, description).await
}

/// Lists the job's files. First deletes checkpoints that earlier leaders left without a pointer. This is safe because
/// this leader assigns higher ids, and nobody can write a pointer to an earlier checkpoint any more.
async fn list_files(storage: &StorageAccess, records: &Records, spec: &JobSpec) -> Result<Vec<Box<str>>, Failure> {
    let folder = job_folder(spec)?;
    let state = records.state();
    if let Some(record) = state.job(&spec.tenant, spec.job) {
        let pointed = record.checkpoints.iter().map(|pointer| pointer.id).collect();
        let upto = CheckpointId(spec.recorded_checkpoint);
        checkpoint_files::delete_unreferenced(storage, &folder, upto, &pointed).await?;
    }
    checkpoint_files::list_shared(storage, &folder).await
}

async fn delete_files(store: CheckpointStore, spec: Arc<JobSpec>, paths: Vec<Box<str>>) -> Result<(), Failure> {
    checkpoint_files::delete_files(&store.options.storage, &job_folder(&spec)?, &paths).await
}

async fn delete_own(storage: &StorageAccess, records: &Records, spec: &JobSpec) {
    match job_folder(spec) {
        Ok(folder) => delete_all(storage, records, (&spec.tenant, spec.job), &folder).await,
        Err(failure) => log(spec.job, Err(failure)),
    }
}

fn log(job: JobId, result: Result<(), Failure>) {
    if let Err(failure) = result {
        tracing::warn!(%job, %failure, "files of an obsolete checkpoint could not be deleted");
    }
}

/// Records that a checkpoint is complete, which checkpoints are retained, and the new code if this completes an
/// upgrade.
async fn persist(
    records: Records,
    crash_points: CrashPoints,
    spec: Arc<JobSpec>,
    write: WriteId,
    described: Option<Described>,
    location: Box<str>,
    retained: Vec<CheckpointId>,
    code: Option<Result<RecordedCode, Failure>>,
) -> Input {
    let Some(Described { id, kind, completed_at, written }) = described else {
        let reason = format!("the metadata of {location} is not known");
        return Input::MetadataWriteFailed { write, reason };
    };
    let pointer = CheckpointPointer {
        id,
        // The pointer shows that the new code has no checkpoint of its own yet. The description does not.
        kind: if code.is_some() { SnapshotKind::Upgrade } else { kind },
        folder: location.into(),
        metadata_bytes: written.bytes,
        metadata_checksum: written.checksum,
        completed_at,
    };
    let tenant = spec.tenant.clone();
    let job = spec.job;
    let epoch = records.epoch;
    let add = Box::new(pointer);
    let retained = retained.into_iter().collect();
    let command = match code {
        None => MetadataCommand::SetCheckpoints { tenant, job, epoch, add: Some(add), retained },
        Some(Ok(code)) => MetadataCommand::CompleteUpgrade { tenant, job, epoch, add, retained, code: Box::new(code) },
        Some(Err(failure)) => return Input::MetadataWriteFailed { write, reason: failure.to_string() },
    };
    crash_points.pass(CrashPoint::Described);
    match records.write(&Mandate::CLUSTER, command).await {
        Ok(_) => {
            crash_points.pass(CrashPoint::Pointed);
            Input::MetadataWritten { write }
        }
        Err(error) => {
            tracing::warn!(job = %spec.job, checkpoint = %id, %error, "a checkpoint pointer may not have been stored");
            Input::MetadataWriteFailed { write, reason: error.to_string() }
        }
    }
}

/// Returns whether a pointer is stored. First waits until the log has decided all earlier writes, so an absent pointer
/// cannot appear later.
async fn read_pointer(records: Records, spec: Arc<JobSpec>, checkpoint: CheckpointId) -> Input {
    let result = match records.barrier().await {
        Ok(state) => {
            let record = state.job(&spec.tenant, spec.job);
            Ok(record.is_some_and(|record| record.checkpoints.iter().any(|pointer| pointer.id == checkpoint)))
        }
        Err(error) => Err(error.to_string()),
    };
    Input::PointerRead { checkpoint, result }
}

/// Reserves checkpoint ids in the metadata log.
async fn reserve(records: Records, spec: Arc<JobSpec>, write: WriteId, upto: u64) -> Input {
    let tenant = spec.tenant.clone();
    let job = spec.job;
    let command = MetadataCommand::RecordCheckpointId { tenant, job, epoch: records.epoch, checkpoint: upto };
    match records.write(&Mandate::CLUSTER, command).await {
        Ok(_) => Input::MetadataWritten { write },
        Err(error) => {
            tracing::warn!(%job, upto, %error, "checkpoint ids could not be reserved; retrying");
            Input::MetadataWriteFailed { write, reason: error.to_string() }
        }
    }
}

/// Deletes the files that only this checkpoint uses. If the job claimed the checkpoint from another job at its start,
/// also deletes the checkpoint's shared files.
async fn delete(
    store: CheckpointStore,
    spec: Arc<JobSpec>,
    checkpoint: CheckpointId,
    location: Box<str>,
) -> Result<(), Failure> {
    let storage = &store.options.storage;
    let folder = checkpoint_files::parse(&location)?;
    let start = spec.start_from.as_ref().map(|start| &start.from);
    match start.filter(|from| from.checkpoint.id == checkpoint && *location == *from.location) {
        Some(from) => {
            // Another job may have been submitted with the same checkpoint in the meantime.
            let unused = store.folders.hold_unused(&spec.tenant, &folder, Some(spec.job)).await;
            let Ok(_held) = unused.inspect_err(|error| tracing::warn!(%error, "a claimed checkpoint is kept")) else {
                return Ok(());
            };
            checkpoint_files::delete_foreign(storage, &folder, &from.checkpoint).await
        }
        None => checkpoint_files::delete_description(storage, &job_folder(&spec)?, checkpoint, &folder).await,
    }
}

/// Deletes all checkpoints of a job that has ended: first the pointers, then the files.
pub(crate) async fn delete_all(
    storage: &StorageAccess,
    records: &Records,
    (tenant, job): (&TenantId, JobId),
    folder: &StorageLocation,
) {
    // A successor goes on from the savepoint that the job was stopped with, so that pointer stays.
    let state = records.state();
    let newest = state.job(tenant, job).and_then(|record| record.checkpoints.last());
    let stopped_with = newest.filter(|newest| newest.kind.is_savepoint()).map(|newest| newest.id);
    let command = MetadataCommand::SetCheckpoints {
        tenant: tenant.clone(),
        job,
        epoch: records.epoch,
        add: None,
        retained: BTreeSet::from_iter(stopped_with),
    };
    if let Err(error) = records.write(&Mandate::CLUSTER, command).await {
        let message = format!("the pointers to the checkpoints of an ended job could not be deleted: {error}");
        return log(job, Err(Failure::new(FailureKind::Checkpoint, message)));
    }
    log(job, checkpoint_files::delete_folder(storage, folder).await);
}

/// Returns the failure for an upgrade that this JobMaster does not know.
fn not_recorded(request: RequestId) -> Failure {
    Failure::new(FailureKind::Internal, format!("the code of upgrade {:032x} is not known", request.0))
}
