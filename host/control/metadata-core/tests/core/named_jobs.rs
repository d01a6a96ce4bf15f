//! The records of named jobs.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use millrace_metadata_core::{Command, MetadataState, NamedJobRecord, NamedJobRecords, Rejection, TenantChange};
use millrace_types::{ProtocolVersion, Timestamp};

use crate::support::{done, tenant};

fn add_tenant(state: &mut MetadataState) {
    done(state, Command::AddTenant { tenant: tenant(1), at: Timestamp(1), quotas: BTreeMap::new() });
}

fn state_with_new_tenant() -> MetadataState {
    let mut state = MetadataState::default();
    done(&mut state, Command::RaiseVersion { version: ProtocolVersion::NAMED_JOBS });
    add_tenant(&mut state);
    state
}

fn change(change: TenantChange) -> Command {
    Command::ChangeTenant { tenant: tenant(1), change: Box::new(change), at: None }
}

/// Revision 0 removes the name.
fn set(replaces: u64, revision: u64) -> Command {
    let record = (revision != 0).then(|| Arc::new(NamedJobRecord { revision, is_changing: false, json: Bytes::new() }));
    change(TenantChange::SetNamedJob { name: "team/orders".to_owned(), replaces, record })
}

fn records(state: &MetadataState) -> &NamedJobRecords {
    &state.tenant(&tenant(1)).unwrap().named_jobs
}

#[test]
fn only_the_writer_that_has_read_the_current_revision_succeeds() {
    let mut state = state_with_new_tenant();
    for (read, next) in [(0, 5), (5, 9), (9, 0), (0, 3)] {
        done(&mut state, set(read, next));
        let before = state.clone();

        for late in [set(read, 77), set(read, 0)] {
            assert_eq!(state.apply(late), Err(Rejection::NamedJobChanged("team/orders".to_owned())));
            assert_eq!(state, before);
        }
        assert_eq!(records(&state).revision("team/orders"), next);
    }
    assert_eq!(records(&state).changes, Some(4));
}

#[test]
fn the_records_of_an_older_tenant_come_into_force_only_when_their_import_is_complete() {
    let mut state = MetadataState::default();
    add_tenant(&mut state);
    done(&mut state, Command::RaiseVersion { version: ProtocolVersion::NAMED_JOBS });
    done(&mut state, set(0, 5));
    assert_eq!(records(&state).changes, None);

    for changes in [7, 0] {
        done(&mut state, change(TenantChange::CompleteImport { changes }));
        assert_eq!(records(&state).changes, Some(7));
    }
}

#[test]
fn a_later_tenant_of_the_same_name_inherits_no_named_job() {
    let mut state = state_with_new_tenant();
    done(&mut state, set(0, 5));
    done(&mut state, Command::RemoveTenant { tenant: tenant(1), at: Timestamp(2) });
    done(&mut state, Command::TenantPurged { tenant: tenant(1) });
    add_tenant(&mut state);

    assert_eq!(*records(&state), NamedJobRecords { changes: Some(0), by_name: BTreeMap::new() });
}
