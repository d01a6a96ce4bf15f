//! A tenant's usage adds up to the same total by month, by job, and by day and name.

use millrace_metadata_core::limits::USAGE_NAMES_PER_DAY_MAX;
use millrace_metadata_core::{Command, JobRetention, JobSubmission, MetadataState, TenantUsage};
use millrace_types::{JobStatus, ProtocolVersion, Timestamp, Usage};

use crate::support::{add_bundle, bundle, done, job_id, set_status, submission, tenant};

const DAY_MS: u64 = 86_400_000;

fn with_tenant(version: ProtocolVersion) -> MetadataState {
    let mut state = MetadataState::default();
    done(&mut state, Command::RaiseVersion { version });
    done(&mut state, Command::AddTenant { tenant: tenant(1), at: Timestamp(1), quotas: [].into() });
    add_bundle(&mut state, &tenant(1), 1, &[]);
    state
}

/// Runs a job that reads one record on a day.
fn run(state: &mut MetadataState, job: u32, name: &str, day: u64) {
    let submitted = JobSubmission { name: name.to_owned(), ..submission(job, 1) };
    state.apply(Command::AddJob { tenant: tenant(1), job: Box::new(submitted) }).unwrap();

    let used = Usage { records: 1, compile_processor_us: 1, ..Usage::default() };
    let used = vec![(tenant(1), Some(job_id(job)), used)];
    state.apply(Command::RecordUsage { at: Timestamp(day * DAY_MS), used }).unwrap();
    set_status(state, &tenant(1), job, JobStatus::Finished, 5);
}

fn expire_jobs(state: &mut MetadataState) {
    let retention = JobRetention::default();
    done(state, Command::ExpireJobs { now: Timestamp(DAY_MS), retention, needed: [].into(), tenant: None });
}

/// Returns the day, the name and the records of each row.
fn rows(usage: &TenantUsage, today: u64) -> Vec<(u64, &str, u64)> {
    let mut rows = Vec::new();
    for (day, names) in usage.recent_days(Timestamp(today * DAY_MS)) {
        rows.extend(names.iter().map(|(name, used)| (day.0 / DAY_MS, name.as_str(), used.records)));
    }
    rows
}

#[test]
fn usage_outlives_its_jobs_and_a_purge_deletes_their_names() {
    let mut state = with_tenant(ProtocolVersion::HOSTING);
    run(&mut state, 1, "totals", 1);
    run(&mut state, 2, "totals", 1);
    run(&mut state, 3, "scores", 1);
    expire_jobs(&mut state);
    run(&mut state, 4, "totals", 2);

    let usage = state.usage(&tenant(1)).unwrap();
    assert_eq!(usage.total().records, 4);
    assert_eq!(usage.outside_recorded_jobs().records, 3);
    assert_eq!(rows(usage, 62), [(1, "scores", 1), (1, "totals", 2), (2, "totals", 1)]);
    assert_eq!(rows(usage, 63), [(2, "totals", 1)]);

    done(&mut state, Command::RemoveBundle { tenant: tenant(1), bundle: bundle(1, &[]).id });
    done(&mut state, Command::RemoveTenant { tenant: tenant(1), at: Timestamp(9) });
    done(&mut state, Command::TenantPurged { tenant: tenant(1) });
    assert_eq!(rows(&state.removed_tenants()[0].usage, 2), [(1, "", 3), (2, "", 1)]);
}

#[test]
fn only_the_newest_62_days_are_stored() {
    let mut state = with_tenant(ProtocolVersion::HOSTING);
    for day in 1..=70 {
        run(&mut state, day, "totals", day.into());
    }

    let rows = rows(state.usage(&tenant(1)).unwrap(), 0);
    assert_eq!(rows.len(), 62);
    assert_eq!(rows[0], (9, "totals", 1));
}

#[test]
fn names_beyond_the_limit_still_count_for_their_day() {
    let mut state = with_tenant(ProtocolVersion::HOSTING);
    for job in (1..).take(USAGE_NAMES_PER_DAY_MAX + 3) {
        run(&mut state, job, &job.to_string(), 1);
        expire_jobs(&mut state);
    }

    let rows = rows(state.usage(&tenant(1)).unwrap(), 1);
    assert_eq!(rows.len(), USAGE_NAMES_PER_DAY_MAX + 1);
    assert_eq!(rows[0], (1, "", 3));
}

#[test]
fn nothing_is_recorded_that_a_member_of_release_0_5_would_lack() {
    let mut state = with_tenant(ProtocolVersion(16));
    run(&mut state, 1, "totals", 1);

    let usage = state.usage(&tenant(1)).unwrap();
    assert_eq!(usage.total(), Usage { records: 1, ..Usage::default() });
    assert!(rows(usage, 1).is_empty());
}
