//! Every log entry can be read back, and an unreadable one does not affect others.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use millrace_metadata_core::legacy::{GrantsV8, TokenV7};
use millrace_metadata_core::{
    BundleRecord, CatchUp, CheckpointPointer, Command, JobCode, JobRetention, JobSubmission, MetadataState,
    TenantChange, TokenRecord, UploadId,
};
use millrace_types::{
    BlobKey, BlobKind, BundleId, CheckpointId, Digest, Failure, FailureKind, Grants, JobId, JobStatus, LeaderEpoch,
    Quota, Role, SnapshotKind, Takeover, TenantId, Timestamp, TokenId, Usage,
};
use openraft::EntryPayload;
use proptest::prelude::*;
use redb::{Database, ReadableDatabase};

use super::damage::{LOG, write};
use super::disk::{Disk, Fault};
use super::{assert_state, history, open, options, start_on, state_of};
use crate::store::create_on;
use crate::types::Entry;
use crate::{MetadataError, MetadataHandle, MetadataOptions, SKIPPED_ENTRIES_OPTION, record};

/// Number of `Command` variants. Add each new variant to [`story`].
const KINDS: usize = 36;

fn kind(command: &Command) -> usize {
    match command {
        Command::BeginEpoch => 0,
        Command::ReserveIds { .. } => 1,
        Command::BeginUpload { .. } => 2,
        Command::AddBundle { .. } => 3,
        Command::AbandonUpload { .. } => 4,
        Command::RemoveBundle { .. } => 5,
        Command::AddJob { .. } => 6,
        Command::SetJobStatus { .. } => 7,
        Command::ArchiveJob { .. } => 8,
        Command::ExpireJobs { .. } => 9,
        Command::BlobsDeleted { .. } => 10,
        Command::RecordAttempts { .. } => 11,
        Command::RecordCheckpointId { .. } => 12,
        Command::SetCheckpoints { .. } => 13,
        Command::RecordTakeover { .. } => 14,
        Command::CompleteUpgrade { .. } => 15,
        Command::RecordRequirements { .. } => 16,
        Command::AddTenant { .. } => 17,
        Command::RemoveTenantV7 { .. } => 18,
        Command::SetQuotas { .. } => 19,
        Command::AddTokenV7 { .. } => 20,
        Command::RevokeToken { .. } => 21,
        Command::RecordUsageV8 { .. } => 22,
        Command::SetGrantsV8 { .. } => 23,
        Command::SetBrokersV9 { .. } => 24,
        Command::DecideTokens { .. } => 25,
        Command::AddToken { .. } => 26,
        Command::RevokeTokenTrees { .. } => 27,
        Command::RecordUsage { .. } => 28,
        Command::RemoveTenant { .. } => 29,
        Command::TenantPurged { .. } => 30,
        Command::ForgetUsage { .. } => 31,
        Command::ChangeTenant { .. } => 32,
        Command::RaiseVersion { .. } => 33,
        Command::CatchUp(_) => 34,
        Command::HideBundle { .. } => 35,
    }
}

/// Texts that people, guests and file systems may put into commands.
#[derive(Debug, Clone)]
struct Wild {
    texts: Vec<String>,
    bytes: Vec<u8>,
    number: u64,
}

impl Wild {
    fn text(&self, place: usize) -> String {
        self.texts[place % self.texts.len()].clone()
    }

    fn bytes(&self) -> Bytes {
        Bytes::copy_from_slice(&self.bytes)
    }
}

fn wild() -> impl Strategy<Value = Wild> {
    let known = prop::sample::select(vec!["", " ", "_", ".", "..", "/", "\0", "\r\n", "\u{202e}", "a_b_c", "💧"]);
    let any_text = any::<Vec<char>>().prop_map(String::from_iter);
    let text = prop_oneof![known.prop_map(str::to_owned), any_text, "\\PC{0,200}"];
    let parts = (prop::collection::vec(text, 1..12), prop::collection::vec(any::<u8>(), 0..300), any::<u64>());
    parts.prop_map(|(texts, bytes, number)| Wild { texts, bytes, number })
}

/// Returns accepted commands of all kinds.
fn story(wild: &Wild) -> Vec<Command> {
    let tenant = TenantId::new("team-7").unwrap();
    let digest = |number| Digest::from_bytes([number; 32]);
    let blob = |kind, number| BlobKey { tenant: tenant.clone(), kind, digest: digest(number) };
    let job = JobId::from_bytes([1; 16]);
    let epoch = LeaderEpoch(1);
    let bundle = BundleRecord {
        id: BundleId::new(digest(1), &wild.text(0)),
        size_bytes: wild.number,
        uploaded_at: Timestamp(wild.number),
        name: wild.text(1),
        version: wild.text(2),
        entry: Some(wild.text(3)),
        components: BTreeMap::from([(wild.text(3), digest(2))]),
        runtimes: Default::default(),
        is_hidden: false,
    };
    let submission = JobSubmission {
        id: job,
        name: wild.text(4),
        bundle: bundle.id.clone(),
        args: wild.texts.clone(),
        env: Default::default(),
        default_parallelism: wild.number as u32,
        settings: wild.texts.iter().map(|text| (text.clone(), wild.text(5))).collect(),
        graph_digest: digest(3),
        stream_graph: wild.bytes(),
        job_graph: wild.bytes(),
        submitted_at: Timestamp(wild.number),
        submitted_in: LeaderEpoch(wild.number),
        replaces: None,
    };
    let code = JobCode {
        bundle: bundle.id.clone(),
        args: vec![wild.text(6)],
        env: Default::default(),
        default_parallelism: 1,
        graph_digest: digest(4),
        stream_graph: wild.bytes(),
        job_graph: wild.bytes(),
    };
    let pointer = |id| CheckpointPointer {
        id: CheckpointId(id),
        kind: SnapshotKind::Savepoint { stop: true },
        folder: wild.text(7),
        metadata_bytes: wild.number,
        metadata_checksum: wild.number,
        completed_at: Timestamp(wild.number),
    };
    let failure = Failure::new(FailureKind::Trap, wild.text(8))
        .with_remedy(wild.text(9))
        .in_operator(&wild.text(10))
        .with_backtrace(wild.texts.clone());
    let takeover = Takeover { epoch, at: Timestamp(wild.number), adopted: true, reason: wild.text(11).into() };
    let status = |status, failure| {
        let tenant = tenant.clone();
        let at = Timestamp(wild.number);
        Command::SetJobStatus { tenant, job, status, at, failure }
    };
    let tenant = || tenant.clone();
    let unused = vec![blob(BlobKind::Component, 9)];
    vec![
        Command::BeginEpoch,
        Command::ReserveIds { count: 3 },
        Command::BeginUpload { tenant: tenant(), blobs: vec![blob(BlobKind::Bundle, 1), blob(BlobKind::Component, 2)] },
        Command::AddBundle { tenant: tenant(), upload: UploadId(1), bundle: bundle.clone() },
        Command::BeginUpload { tenant: tenant(), blobs: unused.clone() },
        Command::AbandonUpload { tenant: tenant(), upload: UploadId(2) },
        Command::BlobsDeleted { blobs: unused },
        Command::AddJob { tenant: tenant(), job: Box::new(submission) },
        status(JobStatus::Running, Some(failure)),
        Command::RecordAttempts { tenant: tenant(), job, attempts: vec![wild.number as u32] },
        Command::RecordCheckpointId { tenant: tenant(), job, epoch, checkpoint: wild.number },
        Command::SetCheckpoints {
            tenant: tenant(),
            job,
            epoch,
            add: Some(Box::new(pointer(1))),
            retained: BTreeSet::from([CheckpointId(1)]),
        },
        Command::RecordTakeover { tenant: tenant(), job, takeover },
        Command::RecordRequirements { tenant: tenant(), job, requirements: vec![(1, wild.number as u32)] },
        Command::CompleteUpgrade {
            tenant: tenant(),
            job,
            epoch,
            add: Box::new(pointer(2)),
            retained: BTreeSet::from([CheckpointId(1), CheckpointId(2)]),
            code: Box::new(code),
        },
        Command::HideBundle { tenant: tenant(), bundle: bundle.id.clone() },
        Command::RemoveBundle { tenant: tenant(), bundle: bundle.id },
        status(JobStatus::Finished, None),
        Command::ArchiveJob { tenant: tenant(), job, details: wild.bytes() },
        Command::ExpireJobs { now: Timestamp(0), retention: JobRetention::default(), needed: [].into(), tenant: None },
    ]
}

/// Returns accepted commands about tenants, tokens and grants.
fn story_of_access(wild: &Wild) -> Vec<Command> {
    let tenant = || TenantId::new("team-8").unwrap();
    let digest = |number| Digest::from_bytes([number; 32]);
    let (short, at) = (|| TenantId::new("short").unwrap(), Timestamp(wild.number));
    let grants = Grants { endpoints: ["kafka://*.a:1".parse().unwrap()].into(), env: [wild.text(12)].into() };
    let token = TokenV7 {
        tenant: tenant(),
        role: Role::Developer,
        name: wild.text(12),
        created_at: Timestamp(1),
        expires_at: Some(Timestamp(wild.number)),
    };
    vec![
        Command::AddTenant { tenant: tenant(), at: Timestamp(wild.number), quotas: [].into() },
        Command::SetQuotas { tenant: tenant(), quotas: BTreeMap::from([(Quota::Jobs, Some(wild.number))]) },
        Command::AddTokenV7 { digest: digest(5), token: token.clone() },
        Command::RevokeToken { tenant: tenant(), token: TokenId::from(digest(5)) },
        Command::AddToken { digest: digest(6), token: Box::new(TokenRecord::from(token)), asked_by: None },
        Command::RevokeTokenTrees { roots: vec![TokenId::from(digest(6))] },
        Command::AddTenant { tenant: short(), at: Timestamp(1), quotas: [].into() },
        Command::RemoveTenantV7 { tenant: short() },
        Command::SetGrantsV8 {
            tenant: tenant(),
            grants: GrantsV8 { http: [(true, "a".to_owned(), 443, false)].into(), env: [wild.text(12)].into() },
        },
        Command::SetBrokersV9 { tenant: tenant(), brokers: ["a:1".to_owned()].into() },
        Command::ChangeTenant { tenant: tenant(), change: Box::new(TenantChange::SetGrants(grants)), at: None },
        Command::DecideTokens { may_waive: true },
        Command::RecordUsageV8 { at, used: vec![(tenant(), JobId::from_bytes([1; 16]), [wild.number; 5])] },
        Command::RecordUsage {
            at,
            used: vec![(tenant(), None, Usage { compile_ms: wild.number, ..Usage::default() })],
        },
        Command::RemoveTenant { tenant: tenant(), at },
        Command::TenantPurged { tenant: tenant() },
        Command::ForgetUsage { tenant: tenant() },
        Command::RaiseVersion { version: millrace_types::VersionRange::THIS_RELEASE.max },
        Command::CatchUp(CatchUp::Epoch(LeaderEpoch(1_000))),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// Proposes the commands across several restarts. Each restart must restore the state from before it.
    #[test]
    fn whatever_is_accepted_is_there_after_the_next_start(wild in wild(), restarts in 1usize..6) {
        let commands = [story(&wild), story_of_access(&wild)].concat();
        prop_assert_eq!(commands.iter().map(kind).collect::<BTreeSet<_>>().len(), KINDS);
        let disk = Disk::with_image(Vec::new(), Fault::Never);
        drop(create_on(disk.clone(), &options("disk")).unwrap());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let mut expected = MetadataState::default();
        for some in commands.chunks(commands.len().div_ceil(restarts)) {
            let (service, handle) = start_on(&disk).unwrap();
            assert_state(&handle, &expected);
            for command in some {
                expected.apply(command.clone()).unwrap();
                runtime.block_on(propose(&handle, command));
            }
            assert_state(&handle, &expected);
            service.close();
        }
        assert_state(&start_on(&disk).unwrap().1, &expected);
    }
}

/// Proposes a command again if the member lost leadership for a moment on a busy machine.
async fn propose(handle: &MetadataHandle, command: &Command) {
    while let Err(error) = handle.propose(command.clone()).await {
        assert!(matches!(error, MetadataError::NotLeader { .. }), "{command:?}: {error}");
        tokio::task::yield_now().await;
    }
}

/// Record version 7 added tenants and tokens, version 8 usage and grants, version 9 brokers, version 10 the rule for
/// tokens, and version 11 a record for each tenant.
#[test]
fn states_of_earlier_versions_are_read() {
    let state = state_of(&history());
    let written = postcard::to_stdvec(&state).unwrap();
    for version in [6, 7, 8, 9, 10] {
        let missing_fields = record::missing_fields(&[version]);
        let before = written.strip_suffix(missing_fields).unwrap();
        assert!(record::decode_payload::<MetadataState>(before).is_err());
        let read: MetadataState = record::decode_payload(&[before, missing_fields].concat()).unwrap();
        assert_eq!(read.migrated(), state);
    }
}

fn replace(path: &std::path::Path, index: u64, change: impl FnOnce(&[u8]) -> Vec<u8>) {
    let db = Database::open(path).unwrap();
    let sealed = db.begin_read().unwrap().open_table(LOG).unwrap().get(index).unwrap().unwrap().value().to_vec();
    let payload = change(record::open(index, &sealed).unwrap());
    let txn = db.begin_write().unwrap();
    txn.open_table(LOG).unwrap().insert(index, record::seal(index, &payload).as_slice()).unwrap();
    txn.commit().unwrap();
}

/// Ids of bundles uploaded without a name end with '_'. A log with such an id has to be readable.
#[test]
fn a_log_with_a_bundle_without_a_name_opens() {
    let folder = tempfile::tempdir().unwrap();
    let options = write(&folder.path().join("metadata.redb"), 6);
    let history = history();
    let Command::AddBundle { tenant, bundle, .. } = &history[5] else { panic!("the history has changed") };
    replace(&options.path, 7, |payload| {
        let payload = postcard::to_stdvec(&record::decode_payload::<Entry>(payload).unwrap()).unwrap();
        let id = bundle.id.to_string();
        let at = payload.windows(id.len()).position(|window| window == id.as_bytes()).unwrap();
        let unnamed = &id[..=id.find('_').unwrap()];
        let length = u8::try_from(unnamed.len()).unwrap();
        [&payload[..at - 1], &[length], unnamed.as_bytes(), &payload[at + id.len()..]].concat()
    });
    let (_service, handle) = open(&options).unwrap();
    let unnamed = BundleId::new(bundle.id.digest(), "");
    assert!(handle.state().bundle(tenant, &unnamed).is_some());
    assert!(handle.state().bundle(tenant, &bundle.id).is_none());
}

#[test]
fn an_entry_that_cannot_be_read_costs_itself_and_what_rests_on_it() {
    let folder = tempfile::tempdir().unwrap();
    let options = write(&folder.path().join("metadata.redb"), 7);
    // Corrupt the entry: keep its id, but give its payload an unknown kind.
    replace(&options.path, 7, |payload| {
        let entry: Entry = record::decode_payload(payload).unwrap();
        assert!(matches!(entry.payload, EntryPayload::Normal(_)));
        let mut unknown = postcard::to_stdvec(&entry.log_id).unwrap();
        unknown.push(99);
        unknown
    });
    let error = open(&options).unwrap_err();
    let remedy = format!("{SKIPPED_ENTRIES_OPTION}=7 ");
    assert!(matches!(error, MetadataError::UnreadableEntries { .. }), "{error}");
    assert!(error.to_string().contains("log entry 7, ") && error.to_string().contains(&remedy), "{error}");

    let skipping = MetadataOptions { skipped_entries: BTreeSet::from([7]), ..options.clone() };
    let expected = state_of(&history()[..5]);
    assert!(expected.clone().apply(history()[6].clone()).is_err(), "there is no such bundle");
    let (service, handle) = open(&skipping).unwrap();
    assert_state(&handle, &expected);
    service.close();
    assert_state(&open(&options).unwrap().1, &expected);
}
