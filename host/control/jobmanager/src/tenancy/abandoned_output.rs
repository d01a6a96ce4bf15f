//! Deletes the uncommitted output of failed and cancelled jobs from a tenant's streams and files, where it counts against
//! a quota. A task removes such output when it ends, but not if its process is lost or a checkpoint was under way.
//!
//! Invariant: output stays if a retained checkpoint names it, or if its sink has marked it for a savepoint.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::Metadata;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use millrace_metadata_core::JobRecord;
use millrace_protocol::StagedPart;
use millrace_types::{FailureKind, JobId, JobStatus, TenantId, Timestamp};

use super::calls::Calls;
use super::kept::Note;
use super::{folders, walk};
use crate::checkpoints::checkpoint_files;
use crate::error::{DispatcherError, blocking};

/// The ending of a file sink's hidden file that no savepoint refers to (decision 037).
const PENDING: &str = ".pending";

/// The ended jobs that were cleaned up, each with its end and the number of checkpoints that it retained at that time.
pub(crate) type Cleaned = BTreeSet<(JobId, Option<Timestamp>, usize)>;

struct EndedJob {
    ended_at: Timestamp,
    /// The committables of its retained checkpoints.
    committables: Vec<Bytes>,
}

impl EndedJob {
    /// A committable contains the name of its output, so the leader need not know how each sink encodes it.
    fn needs(&self, name: &[u8]) -> bool {
        let finder = memchr::memmem::Finder::new(name);
        self.committables.iter().any(|committable| finder.find(committable).is_some())
    }
}

#[derive(Default)]
struct EndedJobs(BTreeMap<JobId, EndedJob>);

impl EndedJobs {
    fn have_abandoned_part(&self, part: &StagedPart) -> bool {
        let Some(job) = self.0.get(&part.writer.job) else { return false };
        postcard::to_stdvec(part).is_ok_and(|name| !job.needs(&name))
    }

    fn have_abandoned_file(&self, path: &Path, metadata: &Metadata) -> bool {
        if !metadata.is_file() {
            return false;
        }

        let name = path.file_name().and_then(|name| name.to_str()?.strip_prefix('.')?.strip_suffix(PENDING));
        let Some(name) = name else { return false };
        let id = name.rsplit('-').find_map(|piece| piece.parse::<JobId>().ok());
        let Some(job) = id.and_then(|id| self.0.get(&id)) else { return false };

        // A newer file belongs to a job with the same id on another cluster.
        let ended_at = UNIX_EPOCH + Duration::from_millis(job.ended_at.0);
        metadata.modified().is_ok_and(|modified| modified <= ended_at) && !job.needs(name.as_bytes())
    }
}

/// Cleans up after the jobs that are not in `before`. Returns what to pass next time.
pub(crate) async fn delete(calls: &Calls, tenant: &TenantId, before: &Cleaned) -> Result<Cleaned, DispatcherError> {
    let state = calls.records.state();
    let mut cleaned = Cleaned::new();
    let mut jobs = EndedJobs::default();
    for record in state.jobs(tenant) {
        if !matches!(record.status, JobStatus::Failed | JobStatus::Canceled) {
            continue;
        }
        let key = (record.submission.id, record.ended_at(), record.checkpoints.len());
        cleaned.insert(key);
        if !before.contains(&key)
            && let Some(job) = read_job(calls, record).await?
        {
            jobs.0.insert(record.submission.id, job);
        }
    }
    if jobs.0.is_empty() {
        return Ok(cleaned);
    }

    for stream in calls.streams.open_all(tenant).await.into_iter().flatten() {
        stream.drop_unless_kept(|part| jobs.have_abandoned_part(part)).await?;
    }
    delete_files(calls, tenant, jobs).await?;
    calls.records.touch_storage(tenant);
    Ok(cleaned)
}

/// Returns `None` if it is unknown which output the job's checkpoints need.
async fn read_job(calls: &Calls, record: &JobRecord) -> Result<Option<EndedJob>, DispatcherError> {
    // The job has resumed an earlier one with the same id, whose checkpoint is not in this record.
    let id = record.submission.id;
    if Note::of_start(&calls.options, record).is_some_and(|start| start.job == id) {
        return Ok(None);
    }

    let mut committables = Vec::new();
    for pointer in record.checkpoints.iter().filter(|pointer| !pointer.kind.is_savepoint()) {
        let stored = match checkpoint_files::read_pointer(&calls.options.storage, id, pointer).await {
            Ok(stored) => stored,
            // Its owner may have moved it.
            Err(failure) if failure.kind == FailureKind::StateUnreadable => return Ok(None),
            Err(failure) => return Err(DispatcherError::Unavailable(failure.message)),
        };
        let snapshots = stored.checkpoint.operators.values().flat_map(|operator| operator.subtasks.values());
        committables.extend(snapshots.flat_map(|snapshot| snapshot.committables.iter().cloned()));
    }
    Ok(record.ended_at().map(|ended_at| EndedJob { ended_at, committables }))
}

async fn delete_files(calls: &Calls, tenant: &TenantId, jobs: EndedJobs) -> Result<(), DispatcherError> {
    let options = calls.options.clone();
    let owner = tenant.clone();
    blocking(move || {
        let roots = folders::roots_with_own(&options, &owner).of_tenant(&owner);
        for folder in folders::file_folders(&options, &owner) {
            let walked = walk::walk(&roots, &folder, |path, metadata| {
                if jobs.have_abandoned_file(path, metadata) {
                    let _left_to_its_owner = std::fs::remove_file(path);
                }
                Ok(true)
            });
            walked
                .map_err(|error| DispatcherError::Unavailable(format!("cannot list {}: {error}", folder.display())))?;
        }
        Ok(())
    })
    .await
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn only_pending_files_that_no_checkpoint_names_are_abandoned() {
        let [ended, running] = [1, 2].map(|byte| JobId::from_bytes([byte; 16]));
        let metadata = tempfile::tempfile().unwrap().metadata().unwrap();
        let is_abandoned = |name: String, ended_at: Timestamp| {
            let committables = vec![Bytes::from(format!("/out/part-{ended}-1"))];
            let jobs = EndedJobs(BTreeMap::from([(ended, EndedJob { ended_at, committables })]));
            jobs.have_abandoned_file(Path::new(&name), &metadata)
        };

        let later = Timestamp(1 << 50);
        assert!(is_abandoned(format!(".part-{ended}-2.pending"), later));
        assert!(!is_abandoned(format!(".part-{ended}-2.pending"), Timestamp(0)));
        assert!(!is_abandoned(format!(".part-{ended}-1.pending"), later));
        assert!(!is_abandoned(format!(".part-{ended}-2.prepared"), later));
        assert!(!is_abandoned(format!("part-{ended}-2.pending"), later));
        assert!(!is_abandoned(format!(".part-{running}-2.pending"), later));
    }
}
