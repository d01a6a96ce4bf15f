//! Looks at a failure from another machine before its JobMaster does, since that machine may be the cause.

use millrace_protocol::ToJobManager;
use millrace_storage::{StorageLocation, reported_missing};
use millrace_types::{Failure, FailureKind, TaskManagerId};

pub(super) fn failure_in(message: &mut ToJobManager) -> Option<&mut Failure> {
    match message {
        ToJobManager::TaskReport(report) => report.failure.as_mut(),
        ToJobManager::CheckpointDeclined(decline) if !decline.subsumed => Some(&mut decline.failure),
        _ => None,
    }
}

/// Returns the file of a checkpoint that a task has not found.
pub(super) fn missing_state(failure: &Failure) -> Option<StorageLocation> {
    reported_missing(&failure.message).filter(|_| failure.kind == FailureKind::StateUnreadable)
}

/// Keeps the job from giving up a checkpoint whose file only one machine misses.
pub(super) fn blame_machine(failure: &mut Failure) {
    failure.kind = FailureKind::Checkpoint;
    failure.remedy = Some(
        "the JobManager does not find it missing, so the job keeps its checkpoint and tries again. Check that machine's \
         mount or its s3.* options"
            .to_owned(),
    );
}

/// Adds the TaskManager to a failure that its machine may have caused.
pub(super) fn name_machine(failure: &mut Failure, id: &TaskManagerId) {
    use FailureKind::{Contract, FailedRecords, GuestError, OutputLimit, Quota, Trap};
    if !matches!(failure.kind, Contract | FailedRecords | GuestError | OutputLimit | Quota | Trap) {
        failure.message = format!("{} (on TaskManager {id})", failure.message);
    }
}
