//! Commands that change the metadata, and their responses.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use millrace_types::{
    BlobKey, BundleId, CheckpointId, Digest, Failure, Grants, JobId, JobStatus, LeaderEpoch, Quota, StreamId,
    StreamName, Takeover, TenantId, Timestamp, TokenId, Usage,
};
use serde::{Deserialize, Serialize};

use crate::access::{CatalogRecord, SealedSecret, TokenRecord};
use crate::alert::{Alert, Delivery, Webhook};
use crate::failures::FailureRecord;
use crate::legacy::{GrantsV8, TokenV7, UsageV8};
use crate::named_jobs::NamedJobRecord;
use crate::record::{BundleRecord, CheckpointPointer, JobCode, JobRecord, JobRetention, JobSubmission};
use crate::stream::{AppendRules, StreamPosition, StreamRecord};

/// An upload in progress, which protects its blobs from deletion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct UploadId(pub u64);

impl fmt::Display for UploadId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// A change of the metadata. The log stores encoded commands, so add new variants only at the end. Any other change to
/// this enum requires a new record version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// A process has become the leader, which ends the uploads of earlier epochs. Answers [`Response::Epoch`].
    BeginEpoch,
    /// Reserves ids that are never given out again. Answers [`Response::Ids`].
    ReserveIds {
        count: u32,
    },
    /// Announces that blobs will be written, and protects them from deletion. Answers [`Response::Upload`].
    BeginUpload {
        tenant: TenantId,
        blobs: Vec<BlobKey>,
    },
    /// Ends an upload whose blobs are all written, and adds their bundle. Answers [`Response::BundleAdded`].
    AddBundle {
        tenant: TenantId,
        /// The upload to end.
        upload: UploadId,
        bundle: BundleRecord,
    },
    AbandonUpload {
        tenant: TenantId,
        upload: UploadId,
    },
    /// Removes a bundle. Its blobs are kept while an unfinished job needs them.
    RemoveBundle {
        tenant: TenantId,
        bundle: BundleId,
    },
    /// Accepts a job, with status `INITIALIZING` and attempt number 0 in use.
    AddJob {
        tenant: TenantId,
        job: Box<JobSubmission>,
    },
    SetJobStatus {
        tenant: TenantId,
        job: JobId,
        status: JobStatus,
        at: Timestamp,
        /// The failure that caused the change, if any; `None` keeps the recorded one.
        failure: Option<Failure>,
    },
    /// Stores the details of an ended job for display.
    ArchiveJob {
        tenant: TenantId,
        job: JobId,
        details: Bytes,
    },
    /// Removes ended jobs that exceed the retention.
    ExpireJobs {
        /// The time by the proposer's clock.
        now: Timestamp,
        retention: JobRetention,
        /// These stay, and from now on count as the last to have ended, so that the limits of the history spare them too.
        #[serde(default, with = "millrace_types::named::only")]
        needed: BTreeSet<JobId>,
        /// Restricts the command to one tenant.
        #[serde(default, with = "millrace_types::named::only")]
        tenant: Option<TenantId>,
    },
    /// Confirms the deletion of blobs that nothing needs.
    BlobsDeleted {
        blobs: Vec<BlobKey>,
    },
    /// Records the attempt numbers under which a job's tasks run from now on.
    RecordAttempts {
        tenant: TenantId,
        job: JobId,
        /// Attempt numbers by vertex, at most [`crate::limits::VERTICES_PER_JOB_MAX`].
        attempts: Vec<u32>,
    },
    /// Marks all checkpoint ids of a job up to this one as used.
    RecordCheckpointId {
        tenant: TenantId,
        job: JobId,
        /// The proposer's epoch. The command is refused if a newer leader exists.
        epoch: LeaderEpoch,
        checkpoint: u64,
    },
    /// Replaces a job's retained checkpoints. Adds at most one checkpoint, and none if the job has ended.
    SetCheckpoints {
        tenant: TenantId,
        job: JobId,
        /// The proposer's epoch. The command is refused if a newer leader exists.
        epoch: LeaderEpoch,
        /// The new checkpoint.
        add: Option<Box<CheckpointPointer>>,
        /// All checkpoints that are retained from now on.
        retained: BTreeSet<CheckpointId>,
    },
    /// Records that a leader has taken over a job.
    RecordTakeover {
        tenant: TenantId,
        job: JobId,
        takeover: Takeover,
    },
    /// Like [`Command::SetCheckpoints`], and replaces the job's code from this checkpoint on.
    CompleteUpgrade {
        tenant: TenantId,
        job: JobId,
        /// The proposer's epoch. The command is refused if a newer leader exists.
        epoch: LeaderEpoch,
        /// The checkpoint after which the new code runs.
        add: Box<CheckpointPointer>,
        /// All checkpoints that are retained from now on.
        retained: BTreeSet<CheckpointId>,
        code: Box<JobCode>,
    },
    /// Records the parallelism that a user requests for a running job.
    RecordRequirements {
        tenant: TenantId,
        job: JobId,
        /// Minimum and desired parallelism by vertex, at most [`crate::limits::VERTICES_PER_JOB_MAX`].
        requirements: Vec<(u32, u32)>,
    },
    AddTenant {
        tenant: TenantId,
        at: Timestamp,
        #[serde(default, with = "millrace_types::named::only")]
        quotas: BTreeMap<Quota, u64>,
    },
    /// In older logs: removes a tenant, and frees its name at once.
    RemoveTenantV7 {
        tenant: TenantId,
    },
    /// Changes the quotas of a tenant.
    SetQuotas {
        tenant: TenantId,
        /// The new limits; `None` removes a limit. Other quotas are unchanged.
        quotas: BTreeMap<Quota, Option<u64>>,
    },
    /// In older logs.
    AddTokenV7 {
        digest: Digest,
        token: TokenV7,
    },
    RevokeToken {
        tenant: TenantId,
        token: TokenId,
    },
    /// In older logs.
    SetGrantsV8 {
        tenant: TenantId,
        grants: GrantsV8,
    },
    /// In older logs.
    RecordUsageV8 {
        at: Timestamp,
        used: Vec<(TenantId, JobId, UsageV8)>,
    },
    /// In older logs.
    SetBrokersV9 {
        tenant: TenantId,
        brokers: BTreeSet<String>,
    },
    /// In older logs.
    DecideTokens {
        may_waive: bool,
    },
    AddToken {
        /// The SHA-256 of the token.
        digest: Digest,
        token: Box<TokenRecord>,
        /// The recorded token that asks for this. Otherwise a token could make another while it is being revoked.
        asked_by: Option<TokenId>,
    },
    /// Revokes these tokens, those that they have made, and so on. Answers [`Response::Revoked`].
    RevokeTokenTrees {
        roots: Vec<TokenId>,
    },
    /// Adds the resource usage of tenants and their jobs since the last such command.
    RecordUsage {
        /// The end of the period.
        at: Timestamp,
        used: Vec<(TenantId, Option<JobId>, Usage)>,
    },
    /// Removes a tenant and its tokens. It must have no bundles and no running jobs. Its name stays taken.
    RemoveTenant {
        tenant: TenantId,
        at: Timestamp,
    },
    /// Confirms that a removed tenant has no data any more, which frees its name.
    TenantPurged {
        tenant: TenantId,
    },
    /// Deletes the usage of the removed tenants of this name.
    ForgetUsage {
        tenant: TenantId,
    },
    ChangeTenant {
        tenant: TenantId,
        change: Box<TenantChange>,
        /// `None` in the logs of release 0.3 and before.
        #[serde(default, with = "millrace_types::named::only")]
        at: Option<Timestamp>,
    },
    /// Records that all processes speak this version from now on. A lower one than the recorded one changes nothing.
    RaiseVersion {
        version: millrace_types::ProtocolVersion,
    },
    CatchUp(CatchUp),
    /// Sets [`BundleRecord::is_hidden`], until the same bundle is added again.
    HideBundle {
        tenant: TenantId,
        bundle: BundleId,
    },
}

impl Command {
    /// Returns whether the command raises [`crate::MetadataState::revision`].
    pub(crate) fn is_revision(&self) -> bool {
        use TenantChange::{
            AddStream, RemoveStream, SetAppendRules, SetCatalog, SetRetention, SetSuspended, TrimStream,
        };
        match self {
            Self::AddTenant { .. } | Self::AddBundle { .. } | Self::RemoveBundle { .. } | Self::AddJob { .. } => true,
            Self::SetJobStatus { status, .. } => status.is_terminal(),
            Self::ChangeTenant { change, .. } => matches!(
                **change,
                SetSuspended(_)
                    | SetCatalog(_)
                    | AddStream { .. }
                    | SetRetention { .. }
                    | SetAppendRules { .. }
                    | TrimStream { .. }
                    | RemoveStream { .. }
            ),
            _ => false,
        }
    }
}

/// What has happened since the backup that the state was restored from. Add new variants only at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CatchUp {
    /// Adds an unfinished job, or replaces its record.
    Job { tenant: TenantId, record: Box<JobRecord> },
    /// Replaces the records of a tenant's streams, and adds its bundles. A tenant that the state lacks is added and
    /// suspended, since its quotas, grants and secrets are lost. An earlier tenant of that name is dropped: it has been
    /// purged, and its tokens would reach the later one's files.
    Tenant {
        tenant: TenantId,
        added_at: Timestamp,
        is_suspended: bool,
        streams: BTreeMap<StreamName, StreamRecord>,
        bundles: Vec<Arc<BundleRecord>>,
    },
    /// Marks all epochs up to this one as used.
    Epoch(LeaderEpoch),
    /// Notes that the state has all changes up to this revision.
    Revision(u64),
    /// Replaces a tenant's catalog, if it is older.
    Catalog { tenant: TenantId, catalog: CatalogRecord },
}

/// A change of a tenant's record. As with [`Command`], add new variants only at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TenantChange {
    SetSuspended(bool),
    SetGrants(Grants),
    SetSecret {
        name: String,
        secret: SealedSecret,
    },
    /// Replaces a secret by the same value under another key, unless it has changed meanwhile.
    ResealSecret {
        name: String,
        before: Bytes,
        sealed: Bytes,
    },
    RemoveSecret {
        name: String,
    },
    /// Does nothing if there is a stream of that name.
    AddStream {
        stream: StreamId,
        at: Timestamp,
        retention_ms: u64,
    },
    SetRetention {
        stream: StreamId,
        retention_ms: u64,
    },
    /// Lets the records before `start` expire. Neither number ever moves back.
    TrimStream {
        stream: StreamId,
        start: StreamPosition,
        deleted_until: u64,
    },
    RemoveStream {
        stream: StreamId,
    },
    SetWebhook(Option<Webhook>),
    /// Does nothing if the tenant has an alert of that id.
    RaiseAlert(Alert),
    SetDelivery {
        alert: u128,
        delivery: Delivery,
        error: Option<String>,
    },
    /// Is refused unless its revision is the next one.
    SetCatalog(CatalogRecord),
    AddFailures(Vec<Arc<FailureRecord>>),
    SetAppendRules {
        stream: StreamId,
        rules: AppendRules,
    },
    /// Is refused unless the name has the revision `replaces`. Only from `ProtocolVersion::NAMED_JOBS` on.
    SetNamedJob {
        name: String,
        replaces: u64,
        /// `None` removes the name.
        record: Option<Arc<NamedJobRecord>>,
    },
    /// Puts the records of named jobs into force, as they were after this many changes. Only from
    /// `ProtocolVersion::NAMED_JOBS` on.
    CompleteImport {
        changes: u64,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Response {
    Done,
    /// The new leader's epoch.
    Epoch(LeaderEpoch),
    Ids(Range<u64>),
    Upload(UploadId),
    BundleAdded {
        /// False if the bundle already existed.
        new: bool,
    },
    Revoked(Vec<TokenId>),
}

/// The effects of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    pub response: Response,
    /// Blobs that nothing needs any more. The caller deletes them and then proposes [`Command::BlobsDeleted`].
    pub condemned: Vec<BlobKey>,
    /// Ended jobs that were removed.
    pub expired: Vec<(TenantId, JobId)>,
    /// Whether the command changed the state.
    pub changed: bool,
}

impl Applied {
    pub(crate) fn new(response: Response) -> Self {
        Self { response, condemned: Vec::new(), expired: Vec::new(), changed: true }
    }

    pub(crate) fn done() -> Self {
        Self::new(Response::Done)
    }

    /// The effects of a command that changes nothing.
    pub fn nothing() -> Self {
        Self { changed: false, ..Self::done() }
    }
}
