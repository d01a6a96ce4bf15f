//! The state that a job starts from: a savepoint or retained checkpoint that its run names, or its own newest
//! checkpoint.

use std::sync::{Arc, PoisonError};

use millrace_job_core::{StartFrom, StoredCheckpoint, counted};
use millrace_metadata_core::JobRecord;
use millrace_storage::{StorageAccess, StorageLocation};
use millrace_types::{Failure, FailureKind, JobId, TenantId};

use crate::checkpoints::checkpoint_files;
use crate::checkpoints::checkpoint_folders::{self, RestoreFolder};
use crate::checkpoints::description::Description;
use crate::error::DispatcherError;
use crate::job::run_settings::{ClaimMode, RunSettings};
use crate::options::JobManagerOptions;

/// Returns the folder for a run's checkpoints.
pub(crate) async fn checkpoint_folder(
    options: &JobManagerOptions,
    settings: &RunSettings,
    (tenant, job): (&TenantId, JobId),
) -> Result<StorageLocation, DispatcherError> {
    let parent = match settings.checkpoint_dir() {
        Some(stated) => checkpoint_folders::within_roots(options, tenant, stated).await?,
        None => checkpoint_folders::of_tenant(&options.checkpoint_dir, tenant),
    };
    Ok(parent.join(&job.to_string()))
}

/// The folder for the checkpoints of a job that has run before.
pub(crate) struct ResumedFolder {
    pub(crate) location: StorageLocation,
    /// Whether the job had another folder so far. Tasks that have survived still write there, and must not be adopted.
    pub(crate) has_moved: bool,
}

/// Chooses the folder for a job that has run before. A job keeps its folder when the cluster's option changes, because
/// its checkpoints refer to files there, and because the next leader may still have the old option.
pub(crate) async fn resumed_checkpoint_folder(
    options: &JobManagerOptions,
    settings: &RunSettings,
    tenant: &TenantId,
    record: &JobRecord,
) -> Result<ResumedFolder, DispatcherError> {
    let job = record.submission.id;
    let configured = checkpoint_folder(options, settings, (tenant, job)).await?;

    // A savepoint, or a checkpoint that the job has claimed from another job, is not in the job's folder.
    let mut retained =
        record.checkpoints.iter().rev().filter_map(|pointer| StorageLocation::parse(&pointer.folder).ok());
    let Some(newest) = retained.find(|folder| folder.parent().name() == Some(&job.to_string())) else {
        return Ok(ResumedFolder { location: configured, has_moved: false });
    };
    let own = newest.parent();
    if own == configured || settings.checkpoint_dir().is_some() {
        return Ok(ResumedFolder { location: configured, has_moved: false });
    }

    // When a cluster grows beyond one machine, the others cannot reach this one's data directory.
    let is_private = options.private_checkpoint_dir.as_ref().is_some_and(|private| own.is_within(private));
    if is_private && has_only_inline_state(&options.storage, record).await {
        return Ok(ResumedFolder { location: configured, has_moved: true });
    }

    // The operator may have copied the files to the new directory.
    let copy = configured.join(newest.name().unwrap_or_default());
    if checkpoint_files::read_foreign(&options.storage, &copy).await.is_ok() {
        return Ok(ResumedFolder { location: configured, has_moved: true });
    }

    tracing::warn!(%job, folder = %own, "a job keeps its former checkpoint directory until it is paused and resumed");
    let mut former = options.former_checkpoint_dirs.lock().unwrap_or_else(PoisonError::into_inner);
    if !former.contains(&own.parent()) {
        former.push(own.parent());
    }
    Ok(ResumedFolder { location: own, has_moved: false })
}

/// Returns whether a job's checkpoints can be read, and refer to no files in its folder.
async fn has_only_inline_state(storage: &StorageAccess, record: &JobRecord) -> bool {
    let Ok((checkpoints, _)) = retained(storage, record).await else { return false };
    checkpoints.iter().all(|stored| stored.checkpoint.files().next().is_none())
}

/// Reads the savepoint or retained checkpoint that a client named.
pub(crate) async fn named(
    options: &JobManagerOptions,
    tenant: &TenantId,
    path: &str,
) -> Result<(StorageLocation, Description), DispatcherError> {
    let RestoreFolder { location: folder, own_only } =
        checkpoint_folders::restore_folder(options, tenant, path).await?;
    let missing =
        |why: String| DispatcherError::Invalid(format!("there is no savepoint or checkpoint at {path}: {why}"));
    let found = checkpoint_files::read_foreign(&options.storage, &folder).await;
    let found = found.map_err(|failure| match (&folder, failure.kind) {
        // S3 may be temporarily unreachable, so do not report the savepoint as missing.
        (StorageLocation::S3 { .. }, FailureKind::Checkpoint) => DispatcherError::Unavailable(failure.to_string()),
        _ => missing(failure.to_string()),
    })?;
    if own_only && found.tenant != *tenant {
        // Report the savepoint as missing, so that other tenants do not learn that it exists.
        return Err(missing(format!("{folder}/_metadata is missing")));
    }
    if !found.checkpoint.kind.is_savepoint() {
        // Its files lie beside its folder. A tenant can write any metadata, so it must be allowed to be there, too.
        let beside = checkpoint_folders::restore_folder(options, tenant, &folder.parent().to_string()).await;
        if !beside.is_ok_and(|beside| beside.own_only == own_only) {
            return Err(missing(format!(
                "it is a checkpoint, whose files are in {}, where access is not allowed",
                folder.parent()
            )));
        }
    }
    Ok((folder, found))
}

/// Reads the savepoint or checkpoint that a run starts from, if any. Also returns the job that has written it.
pub(crate) async fn start_from(
    options: &JobManagerOptions,
    tenant: &TenantId,
    settings: &RunSettings,
) -> Result<Option<(StartFrom, JobId)>, DispatcherError> {
    let recovery = settings.recovery();
    let Some(path) = recovery.path.as_deref() else { return Ok(None) };
    let (folder, mut description) = named(options, tenant, path).await?;
    description.checkpoint.reopen_drained_sources();

    let location = folder.to_string().into();
    let start = StartFrom {
        from: StoredCheckpoint { checkpoint: Arc::new(description.checkpoint), location },
        allow_non_restored_state: recovery.allow_non_restored_state,
        claim: recovery.claim == ClaimMode::Claim,
    };
    Ok(Some((start, description.job)))
}

/// Returns a job's own readable checkpoints, the newest last. Skips unreadable checkpoints, so that the job falls back
/// to an earlier one. In that case, also returns a failure that reports the fallback.
///
/// # Errors
/// If the job has checkpoints and none is readable: starting from scratch would silently lose its state. Also if a
/// checkpoint is temporarily unreadable.
pub(crate) async fn retained(
    storage: &StorageAccess,
    record: &JobRecord,
) -> Result<(Vec<StoredCheckpoint>, Option<Failure>), Failure> {
    let job = record.submission.id;
    let mut found = Vec::with_capacity(record.checkpoints.len());
    let mut lost = None;
    for pointer in &record.checkpoints {
        match checkpoint_files::read_pointer(storage, job, pointer).await {
            Ok(stored) => found.push(stored),
            // Do not fall back: this checkpoint may be intact, and consumers may already have seen its output.
            Err(failure) if failure.kind != FailureKind::StateUnreadable => return Err(failure),
            Err(failure) => {
                tracing::error!(%job, checkpoint = %pointer.id, %failure, "a retained checkpoint cannot be restored");
                lost = Some((pointer.id, failure));
            }
        }
    }
    match lost {
        Some((id, failure)) if found.is_empty() => {
            let message = format!(
                "the job has {}, and none can be read; the newest, {id}: {}",
                counted(record.checkpoints.len(), "retained checkpoint"),
                failure.message
            );
            Err(Failure::new(FailureKind::StateUnreadable, message).with_remedy(
                "check that the checkpoint directory is mounted and complete, then resume the deployment. Run any other job \
                 again with -s and a checkpoint's or savepoint's directory, or without it to start from scratch",
            ))
        }
        Some((id, failure)) => {
            let message = format!("checkpoint {id} cannot be restored, so an earlier one is used: {}", failure.message);
            Ok((found, Some(Failure::new(FailureKind::StateUnreadable, message))))
        }
        None => Ok((found, None)),
    }
}
