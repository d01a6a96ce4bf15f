//! Tenants, their quotas and their tokens.

use std::collections::BTreeMap;

use millrace_metadata_core::limits::USAGE_MONTHS_MAX;
use millrace_metadata_core::{Command, Creator, MetadataState, Rejection, TokenRecord, TokenScope};
use millrace_types::{JobId, JobStatus, Quota, Role, TenantId, Timestamp, TokenId, Usage};

use crate::support::{add_bundle, bundle, digest, done, job_id, set_status, submission, tenant};

fn token(owner: &TenantId, created: u64, expires: Option<u64>) -> TokenRecord {
    TokenRecord {
        tenant: owner.clone(),
        role: Role::Operator,
        name: "ci".to_owned(),
        created_at: Timestamp(created),
        expires_at: expires.map(Timestamp),
        scope: TokenScope::Role,
        created_by: None,
        parent: None,
    }
}

fn add_token(number: u8, token: TokenRecord) -> Command {
    Command::AddToken { digest: digest(number.into()), token: Box::new(token), asked_by: None }
}

fn add_job(state: &mut MetadataState, owner: &TenantId, job: u32) -> Result<(), Rejection> {
    let job = Box::new(submission(job, 1));
    state.apply(Command::AddJob { tenant: owner.clone(), job }).map(drop)
}

#[test]
fn a_token_is_of_a_tenant_that_is_known_and_goes_with_it() {
    let mut state = MetadataState::default();
    let owner = tenant(1);
    let add = |expires| add_token(1, token(&tenant(1), 5, expires));
    assert_eq!(state.apply(add(None)), Err(Rejection::NoSuchTenant(owner.clone())));
    let added = Command::AddTenant { tenant: owner.clone(), at: Timestamp(1), quotas: [].into() };
    done(&mut state, added.clone());
    assert_eq!(state.apply(added), Err(Rejection::TenantExists(owner.clone())));
    done(&mut state, add(None));
    assert_eq!(state.token(&digest(1)).unwrap().tenant, owner);
    assert!(state.token(&digest(2)).is_none());

    let id = TokenId::from(digest(1));
    let foreign = Command::RevokeToken { tenant: TenantId::default_tenant(), token: id };
    assert_eq!(state.apply(foreign), Err(Rejection::NoSuchToken(id)), "another tenant's token is not there");
    done(&mut state, Command::RemoveTenant { tenant: owner.clone(), at: Timestamp(9) });
    assert!(state.token(&digest(1)).is_none());
    assert_eq!(
        state.apply(Command::RemoveTenant { tenant: owner.clone(), at: Timestamp(9) }),
        Err(Rejection::NoSuchTenant(owner))
    );
}

/// Setting quotas creates a record for the default tenant. Removing the tenant must still fail, or the admins would
/// lose their tokens.
#[test]
fn the_default_tenant_stays_with_its_tokens() {
    let mut state = MetadataState::default();
    let owner = TenantId::default_tenant();
    done(&mut state, add_token(1, token(&owner, 1, None)));
    done(&mut state, Command::SetQuotas { tenant: owner.clone(), quotas: BTreeMap::from([(Quota::Jobs, Some(9))]) });
    let removed = state.apply(Command::RemoveTenant { tenant: owner.clone(), at: Timestamp(9) });
    assert_eq!(removed, Err(Rejection::TenantStays(owner)));
    assert!(state.token(&digest(1)).is_some());
}

#[test]
fn expired_tokens_make_room() {
    let mut state = MetadataState::default();
    let owner = TenantId::default_tenant();
    done(&mut state, add_token(1, token(&owner, 1, Some(10))));
    assert!(!state.token(&digest(1)).unwrap().has_expired(Timestamp(9)));
    done(&mut state, add_token(2, token(&owner, 10, None)));
    assert_eq!(state.tokens().map(|(id, _)| id).collect::<Vec<_>>(), [TokenId::from(digest(2))]);
}

#[test]
fn a_quota_holds_back_what_is_new_and_leaves_what_runs() {
    let mut state = MetadataState::default();
    let owner = tenant(1);
    done(&mut state, Command::AddTenant { tenant: owner.clone(), at: Timestamp(1), quotas: [].into() });
    add_bundle(&mut state, &owner, 1, &[]);
    let limit = |quota, limit| Command::SetQuotas { tenant: tenant(1), quotas: BTreeMap::from([(quota, limit)]) };
    add_job(&mut state, &owner, 1).unwrap();
    add_job(&mut state, &owner, 2).unwrap();
    done(&mut state, limit(Quota::Jobs, Some(1)));
    assert_eq!(add_job(&mut state, &owner, 3), Err(Rejection::OverQuota { quota: Quota::Jobs, limit: 1 }));
    assert_eq!(state.jobs(&owner).count(), 2);
    let removed = Command::RemoveTenant { tenant: owner.clone(), at: Timestamp(9) };
    assert_eq!(state.apply(removed), Err(Rejection::TenantInUse(owner.clone())));
    for job in [1, 2] {
        set_status(&mut state, &owner, job, JobStatus::Canceled, 5);
    }
    add_job(&mut state, &owner, 3).unwrap();
    done(&mut state, limit(Quota::Jobs, None));
    add_job(&mut state, &owner, 4).unwrap();

    done(&mut state, limit(Quota::Bundles, Some(1)));
    let blobs = crate::support::blobs(&owner, 2, &[]);
    let upload = crate::support::begin_upload(&mut state, &owner, blobs).unwrap();
    let second = Command::AddBundle { tenant: owner.clone(), upload, bundle: bundle(2, &[]) };
    assert_eq!(state.apply(second), Err(Rejection::OverQuota { quota: Quota::Bundles, limit: 1 }));
}

/// Slots and tasks are identified by the job's id alone.
#[test]
fn two_tenants_have_no_job_of_the_same_id() {
    let mut state = MetadataState::default();
    for owner in [tenant(1), tenant(2)] {
        add_bundle(&mut state, &owner, 1, &[]);
    }
    add_job(&mut state, &tenant(1), 1).unwrap();
    assert_eq!(add_job(&mut state, &tenant(2), 1), Err(Rejection::JobExists(job_id(1))));
}

#[test]
fn usage_is_kept_by_month_and_by_job_while_that_is_remembered() {
    let mut state = MetadataState::default();
    let owner = TenantId::default_tenant();
    let job = JobId::from_bytes([1; 16]);
    let used = Usage { records: 5, ..Usage::default() };
    let record = |at| Command::RecordUsage { at: Timestamp(at), used: vec![(owner.clone(), Some(job), used)] };
    // Record usage on both sides of the boundary between November and December.
    done(&mut state, record(1_796_083_199_999));
    done(&mut state, record(1_796_083_200_000));
    done(&mut state, record(1_796_083_200_001));
    let known = state.usage(&owner).unwrap();
    let months: Vec<_> = known.months.iter().map(|(month, used)| (*month, used.records)).collect();
    assert_eq!(months, [(202_611, 5), (202_612, 10)]);
    assert!(known.jobs.is_empty(), "nobody knows the job");
    for month in 0..100 {
        done(&mut state, record(month * 31 * 86_400_000));
    }
    assert_eq!(state.usage(&owner).unwrap().months.len(), USAGE_MONTHS_MAX);
    let other = Command::RecordUsage { at: Timestamp(0), used: vec![(tenant(7), Some(job), used)] };
    done(&mut state, other);
    assert!(state.usage(&tenant(7)).is_none(), "there is no such tenant");
}

#[test]
fn a_token_that_is_revoked_in_between_does_not_hide_what_its_maker_has_made() {
    let mut state = MetadataState::default();
    let owner = TenantId::default_tenant();
    let id = |number: u8| TokenId::from(digest(number.into()));
    let made_by = |number, maker| {
        let (created_by, parent) = (Some(Creator::Token(id(maker))), Some(Creator::Token(id(maker))));
        let token = Box::new(TokenRecord { created_by, parent, ..token(&owner, 1, None) });
        Command::AddToken { digest: digest(u8::into(number)), token, asked_by: Some(id(maker)) }
    };
    for command in
        [add_token(1, token(&owner, 1, None)), add_token(9, token(&owner, 1, None)), made_by(2, 1), made_by(3, 2)]
    {
        done(&mut state, command);
    }
    done(&mut state, Command::RevokeToken { tenant: owner.clone(), token: id(2) });
    state.apply(Command::RevokeTokenTrees { roots: vec![id(1)] }).unwrap();
    assert_eq!(state.tokens().map(|(id, _)| id).collect::<Vec<_>>(), [id(9)]);
    assert_eq!(state.apply(made_by(4, 1)), Err(Rejection::NoSuchToken(id(1))), "a request that was under way");
}

#[test]
fn a_removed_tenant_keeps_its_name_until_it_is_purged_and_its_usage_until_that_is_deleted() {
    let mut state = MetadataState::default();
    let add = Command::AddTenant { tenant: tenant(1), at: Timestamp(1), quotas: [].into() };
    done(&mut state, add.clone());
    let used = vec![(tenant(1), None, Usage { records: 5, ..Usage::default() })];
    done(&mut state, Command::RecordUsage { at: Timestamp(2), used });
    done(&mut state, Command::RemoveTenant { tenant: tenant(1), at: Timestamp(3) });
    assert!(state.apply(add.clone()).is_err());
    done(&mut state, Command::TenantPurged { tenant: tenant(1) });
    done(&mut state, add);
    assert!(state.usage(&tenant(1)).is_none_or(|usage| usage.months.is_empty()));
    assert_eq!(state.removed_tenants()[0].usage.months[&197_001].records, 5);
    done(&mut state, Command::ForgetUsage { tenant: tenant(1) });
    assert!(state.removed_tenants().is_empty());
}
