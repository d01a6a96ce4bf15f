//! What the metadata does for admitted jobs, once no member of release 0.3 could come to another state.

use std::collections::BTreeMap;

use millrace_metadata_core::{Command, JobSubmission, MetadataState};
use millrace_types::{JobStatus, ProtocolVersion, Quota, Timestamp};

use crate::support::{add_bundle, done, job_id, set_status, submission, tenant};

fn with_two_jobs(version: u32) -> MetadataState {
    let mut state = MetadataState::default();
    done(&mut state, Command::RaiseVersion { version: ProtocolVersion(version) });
    done(&mut state, Command::AddTenant { tenant: tenant(1), at: Timestamp(1), quotas: [].into() });
    add_bundle(&mut state, &tenant(1), 1, &[]);
    for job in [1, 2] {
        done(&mut state, Command::AddJob { tenant: tenant(1), job: Box::new(submission(job, 1)) });
    }
    state
}

#[test]
fn a_successor_inherits_the_place_and_the_limits_of_its_job_from_version_15_on() {
    for (version, inherits) in [(14, false), (15, true)] {
        let mut state = with_two_jobs(version);
        let quotas = BTreeMap::from([(Quota::Jobs, Some(1)), (Quota::Slots, Some(1))]);
        done(&mut state, Command::SetQuotas { tenant: tenant(1), quotas });
        set_status(&mut state, &tenant(1), 1, JobStatus::Finished, 5);
        let add = |job: JobSubmission| Command::AddJob { tenant: tenant(1), job: Box::new(job) };
        assert!(state.apply(add(submission(3, 1))).is_err());
        let successor = JobSubmission { replaces: Some(job_id(1)), ..submission(3, 1) };
        assert_eq!(state.apply(add(successor)).is_ok(), inherits);
        for job in [2, 3] {
            assert_eq!(state.quota_for(&tenant(1), Some(job_id(job)), Quota::Slots), (!inherits).then_some(1));
        }
    }
}

#[test]
fn of_the_jobs_of_an_earlier_release_only_deployed_ones_count_as_having_progressed() {
    let mut state = with_two_jobs(14);
    done(&mut state, Command::RecordAttempts { tenant: tenant(1), job: job_id(1), attempts: vec![1] });
    let progress = |state: &MetadataState| Vec::from_iter(state.jobs(&tenant(1)).map(|job| job.has_progressed));
    assert_eq!(progress(&state), [false, false]);
    done(&mut state, Command::RaiseVersion { version: ProtocolVersion(15) });
    assert_eq!(progress(&state), [true, false]);
}
