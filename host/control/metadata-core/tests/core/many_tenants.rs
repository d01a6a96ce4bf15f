//! The limit on tenants, and work that concerns only one of them.

use millrace_metadata_core::{Command, JobRetention, MetadataState, limits};
use millrace_types::{JobStatus, ProtocolVersion, TenantId, Timestamp, Usage};

use crate::support::{add_bundle, done, job_id, set_status, submission, tenant};

fn add_tenant(tenant: TenantId) -> Command {
    Command::AddTenant { tenant, at: Timestamp(0), quotas: [].into() }
}

#[test]
fn the_limit_on_tenants_rises_with_the_protocol_version() {
    let mut state = MetadataState::default();
    let mut names = (0..=limits::TENANTS_MAX + 1).map(|number| TenantId::new(&format!("t{number}")).unwrap());
    let mut fill = |state: &mut MetadataState| {
        while state.apply(add_tenant(names.next().unwrap())).is_ok() {}
        state.added_tenants().count()
    };

    assert_eq!(fill(&mut state), limits::LEGACY_TENANTS_MAX);
    done(&mut state, Command::RaiseVersion { version: ProtocolVersion::MANY_TENANTS });
    assert_eq!(fill(&mut state), limits::TENANTS_MAX);
}

#[test]
fn a_command_changes_only_its_own_tenant_and_usage_is_no_change() {
    let mut state = MetadataState::default();
    done(&mut state, add_tenant(tenant(2)));
    add_bundle(&mut state, &tenant(2), 1, &[]);
    let mut changed_by = |command| {
        let earlier = state.clone();
        done(&mut state, command);
        Vec::from_iter(state.changed_tenants(&earlier))
    };

    let at = Timestamp(0);
    let used = vec![(tenant(1), None, Usage { records: 1, ..Usage::default() })];
    assert_eq!(changed_by(add_tenant(tenant(1))), [tenant(1)]);
    assert!(changed_by(Command::RecordUsage { at, used }).is_empty());
    assert_eq!(changed_by(Command::AddJob { tenant: tenant(2), job: Box::new(submission(1, 1)) }), [tenant(2)]);
    assert_eq!(changed_by(Command::RemoveTenant { tenant: tenant(1), at }), [tenant(1)]);
    assert_eq!(changed_by(Command::TenantPurged { tenant: tenant(1) }), [tenant(1)]);
}

#[test]
fn the_jobs_of_one_tenant_can_expire_separately() {
    let mut state = MetadataState::default();
    for (owner, job) in [(tenant(1), 1), (tenant(2), 2)] {
        add_bundle(&mut state, &owner, 1, &[]);
        done(&mut state, Command::AddJob { tenant: owner.clone(), job: Box::new(submission(job, 1)) });
        set_status(&mut state, &owner, job, JobStatus::Finished, 0);
    }

    let retention = JobRetention { capacity_per_tenant: 0, expiration_ms: 0 };
    done(&mut state, Command::ExpireJobs { now: Timestamp(1), retention, needed: [].into(), tenant: Some(tenant(1)) });
    assert_eq!(state.owner_of(job_id(1)), None);
    assert_eq!(state.owner_of(job_id(2)), Some(&tenant(2)));
}
