//! Encodes ended jobs for the metadata log.
//!
//! An archive is the job's view, followed by extra data that the view's format has no field for. This layout keeps
//! archives compatible with earlier versions in both directions.

use std::sync::Arc;

use millrace_job_core::{JobView, Repeats};
use millrace_metadata_core::limits::DETAILS_BYTES_MAX;

/// Encodes an ended job; leaves out the earlier attempts of its tasks if they take too much space.
pub(crate) fn encode(view: &JobView) -> Result<Vec<u8>, postcard::Error> {
    let archive = encode_whole(view)?;
    if archive.len() > DETAILS_BYTES_MAX { encode_whole(&view.without_earlier_attempts()) } else { Ok(archive) }
}

fn encode_whole(view: &JobView) -> Result<Vec<u8>, postcard::Error> {
    let repeats: Vec<Repeats> = view.exceptions.entries.iter().map(|entry| entry.repeats).collect();
    postcard::to_extend(&repeats, postcard::to_stdvec(view)?)
}

/// Decodes an archived job, if it is readable.
pub(crate) fn decode(archive: &[u8]) -> Option<JobView> {
    let (mut view, rest) = postcard::take_from_bytes::<JobView>(archive).ok()?;
    if !rest.is_empty() {
        let repeats: Vec<Repeats> = postcard::from_bytes(rest).ok()?;
        let entries = &mut Arc::make_mut(&mut view.exceptions).entries;
        entries.iter_mut().zip(repeats).for_each(|(entry, repeats)| entry.repeats = repeats);
    }
    Some(view)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::collections::BTreeMap;

    use millrace_graph::JobGraph;
    use millrace_job_core::{CheckpointOptions, CheckpointsView, Dropped, ExceptionEntry};
    use millrace_job_core::{ExceptionHistory, RestartStrategy};
    use millrace_types::{Failure, FailureKind, JobId, JobStatus, TenantId, Timestamp};

    use super::*;

    /// Returns a job that has failed repeatedly for the same reason.
    fn job() -> JobView {
        let failure = Failure::new(FailureKind::Trap, "no");
        let repeats = Repeats { count: 4, first_at: Some(Timestamp(10)) };
        let entries = vec![
            ExceptionEntry { repeats, ..ExceptionEntry::of_job(failure, Timestamp(50)) },
            ExceptionEntry::of_job(Failure::new(FailureKind::Deadline, "late"), Timestamp(20)),
        ];
        let checkpoints = CheckpointsView::new(CheckpointOptions::default());
        JobView {
            job: JobId::from_bytes([7; 16]),
            tenant: TenantId::default_tenant(),
            name: "job".to_owned(),
            graph: Arc::new(JobGraph { name: "job".to_owned(), vertices: Vec::new(), edges: Vec::new() }),
            status: JobStatus::Failed,
            timestamps: BTreeMap::new(),
            waiting: None,
            vertices: Vec::new(),
            desired_parallelism: None,
            least_parallelism: None,
            rescales: Arc::default(),
            splits: BTreeMap::new(),
            restarts: 4,
            restart_strategy: RestartStrategy::default(),
            exceptions: Arc::new(ExceptionHistory { entries, truncated: false }),
            takeovers: Vec::new(),
            checkpoints: Arc::new(checkpoints),
            dropped: Dropped::default(),
        }
    }

    #[test]
    fn what_was_archived_is_read_whole() {
        assert_eq!(decode(&encode(&job()).unwrap()), Some(job()));
    }

    #[test]
    fn earlier_versions_read_and_write_the_view_alone() {
        let mut plain = job();
        Arc::make_mut(&mut plain.exceptions).entries[0].repeats = Repeats::default();
        assert_eq!(postcard::from_bytes::<JobView>(&encode(&job()).unwrap()).unwrap(), plain);
        assert_eq!(decode(&postcard::to_stdvec(&job()).unwrap()), Some(plain));
    }
}
