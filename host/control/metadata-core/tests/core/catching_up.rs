//! A restored state takes over newer records.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_metadata_core::{CatchUp, Command, JobRecord, MetadataState, Rejection};
use millrace_types::{JobStatus, LeaderEpoch, TenantId, Timestamp, VersionRange};

use crate::support::{add_bundle, blobs, bundle, done, job_id, set_status, submission, tenant};

fn submit(state: &mut MetadataState, owner: &TenantId, bundle: u32) -> JobRecord {
    done(state, Command::AddJob { tenant: owner.clone(), job: Box::new(submission(1, bundle)) });
    (**state.job(owner, job_id(1)).unwrap()).clone()
}

fn catch_up(owner: &TenantId, record: &JobRecord) -> Command {
    Command::CatchUp(CatchUp::Job { tenant: owner.clone(), record: Box::new(record.clone()) })
}

#[test]
fn a_newer_record_keeps_its_blobs_and_frees_those_of_the_record_that_it_replaces() {
    let owner = TenantId::default_tenant();
    let mut backup = MetadataState::default();
    for number in [1, 2] {
        add_bundle(&mut backup, &owner, number, &[]);
    }
    let newer = submit(&mut backup.clone(), &owner, 2);
    submit(&mut backup, &owner, 1);
    for number in [1, 2] {
        done(&mut backup, Command::RemoveBundle { tenant: owner.clone(), bundle: bundle(number, &[]).id });
    }
    assert!(backup.condemned().eq(&blobs(&owner, 2, &[])));

    let mut ended = backup.clone();
    set_status(&mut ended, &owner, 1, JobStatus::Finished, 5);
    for mut state in [backup, ended] {
        done(&mut state, catch_up(&owner, &newer));
        assert_eq!(**state.job(&owner, job_id(1)).unwrap(), newer);
        assert!(state.condemned().eq(&blobs(&owner, 1, &[])));
        let before = state.clone();
        assert_eq!(state.apply(catch_up(&tenant(7), &newer)), Err(Rejection::NoSuchTenant(tenant(7))));
        assert_eq!(state, before);
    }
}

#[test]
fn the_epoch_never_moves_back() {
    let mut state = MetadataState::default();
    for epoch in [50, 20] {
        done(&mut state, Command::CatchUp(CatchUp::Epoch(LeaderEpoch(epoch))));
    }
    assert_eq!(state.epoch(), LeaderEpoch(50));
}

/// Tenant 1 as the ledger has it: added at a time, with one bundle.
fn in_ledger(added_at: u64) -> Command {
    let (streams, bundles) = (BTreeMap::new(), vec![Arc::new(bundle(1, &[]))]);
    Command::CatchUp(CatchUp::Tenant {
        tenant: tenant(1),
        added_at: Timestamp(added_at),
        is_suspended: false,
        streams,
        bundles,
    })
}

#[test]
fn the_latest_holder_of_a_name_is_restored_with_its_bundles() {
    let unknown = MetadataState::default();
    let mut active = unknown.clone();
    done(&mut active, Command::AddTenant { tenant: tenant(1), at: Timestamp(10), quotas: [].into() });
    let mut removed = active.clone();
    done(&mut removed, Command::RemoveTenant { tenant: tenant(1), at: Timestamp(20) });
    // Whether it exists afterwards, whether it is suspended, and its bundles.
    for (backup, added_at, expected) in [
        (&unknown, 10, (true, true, 1)),
        (&active, 10, (true, false, 1)),
        (&active, 5, (true, false, 0)),
        (&active, 30, (true, true, 1)),
        (&removed, 10, (false, false, 0)),
        (&removed, 30, (true, true, 1)),
    ] {
        let (mut state, name) = (backup.clone(), tenant(1));
        for _ in 0..2 {
            done(&mut state, in_ledger(added_at));
            let found = (state.knows_tenant(&name), state.is_suspended(&name), state.bundles(&name).count());
            assert_eq!(found, expected);
        }
    }
}

#[test]
fn members_agree_on_the_revision_wherever_their_logs_of_an_earlier_release_begin() {
    let mut state = MetadataState::default();
    done(&mut state, Command::AddTenant { tenant: tenant(1), at: Timestamp(1), quotas: [].into() });
    done(&mut state, Command::RaiseVersion { version: VersionRange::THIS_RELEASE.max });
    assert_eq!(state.revision(), 0);
    done(&mut state, Command::AddTenant { tenant: tenant(2), at: Timestamp(2), quotas: [].into() });
    assert_eq!((state.revision(), state.is_unused()), (1, false));
}
