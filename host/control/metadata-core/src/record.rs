//! Records of bundles and jobs.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_types::{
    BlobKey, BlobKind, BundleId, CheckpointId, Digest, Failure, JobEnvironment, JobId, JobStatus, LeaderEpoch, Quota,
    SnapshotKind, Takeover, TenantId, Timestamp,
};
use serde::{Deserialize, Serialize};

use crate::limits::CHECKPOINTS_PER_JOB_MAX;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BundleRecord {
    /// Digest of the bundle's bytes and the file name of its upload.
    pub id: BundleId,
    pub size_bytes: u64,
    pub uploaded_at: Timestamp,
    /// The application's name in the manifest.
    pub name: String,
    /// The application's version in the manifest.
    pub version: String,
    /// The component with the builder; `None` if the manifest declares the graph.
    pub entry: Option<String>,
    /// Digests of the components, by their names in the manifest.
    pub components: BTreeMap<String, Digest>,
    /// Digests of the cluster's runtimes that its thin components are bound to, by component name.
    #[serde(default, with = "millrace_types::named::only")]
    pub runtimes: BTreeMap<String, Digest>,
    /// Whether a user has deleted it while a named job needed it. It still counts against quotas.
    #[serde(default, with = "millrace_types::named::only")]
    pub is_hidden: bool,
}

/// A submitted job. A new leader can run the job from this record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobSubmission {
    pub id: JobId,
    pub name: String,
    pub bundle: BundleId,
    /// Arguments of the builder.
    pub args: Vec<String>,
    #[serde(default, with = "millrace_types::named::only")]
    pub env: JobEnvironment,
    /// Parallelism of nodes that do not set their own.
    pub default_parallelism: u32,
    /// Further options of the run, by name.
    pub settings: BTreeMap<String, String>,
    pub graph_digest: Digest,
    /// Encoded; this crate does not read it.
    pub stream_graph: Bytes,
    /// Encoded; this crate does not read it.
    pub job_graph: Bytes,
    pub submitted_at: Timestamp,
    /// Epoch of the leader that accepted the job.
    pub submitted_in: LeaderEpoch,
    /// The job whose place and quotas it takes.
    #[serde(default, with = "millrace_types::named::only")]
    pub replaces: Option<JobId>,
}

impl JobSubmission {
    /// Returns the size of the record.
    pub fn bytes(&self) -> u64 {
        let args: usize = self.args.iter().map(String::len).sum();
        let settings: usize = self.settings.iter().map(|(key, value)| key.len() + value.len()).sum();
        (self.name.len() + args + self.env.bytes() + settings + self.stream_graph.len() + self.job_graph.len()) as u64
    }
}

/// The code of a job: the part of a submission that an upgrade replaces.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobCode {
    pub bundle: BundleId,
    /// Arguments of the builder.
    pub args: Vec<String>,
    #[serde(default, with = "millrace_types::named::only")]
    pub env: JobEnvironment,
    /// Parallelism of nodes that do not set their own.
    pub default_parallelism: u32,
    pub graph_digest: Digest,
    /// Encoded; this crate does not read it.
    pub stream_graph: Bytes,
    /// Encoded; this crate does not read it.
    pub job_graph: Bytes,
}

impl JobSubmission {
    /// Returns the submission with new code.
    pub(crate) fn with_code(&self, code: JobCode) -> Self {
        let JobCode { bundle, args, env, default_parallelism, graph_digest, stream_graph, job_graph } = code;
        Self { bundle, args, env, default_parallelism, graph_digest, stream_graph, job_graph, ..self.clone() }
    }
}

/// A complete checkpoint. All its bytes were durable before this record was written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckpointPointer {
    pub id: CheckpointId,
    /// Checkpoint or savepoint. A job also retains a savepoint that it has claimed.
    pub kind: SnapshotKind,
    /// Absolute path of the folder with the checkpoint's metadata.
    pub folder: String,
    pub metadata_bytes: u64,
    /// The xxh3_64 of its metadata, with seed 0.
    pub metadata_checksum: u64,
    /// When the last task acknowledged it.
    pub completed_at: Timestamp,
}

/// A job and its history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobRecord {
    pub submission: JobSubmission,
    /// Digests of the bundle's components. They are kept while the job runs, even if the bundle is removed.
    pub components: BTreeMap<String, Digest>,
    /// Highest attempt number used so far. A new leader continues with higher numbers.
    pub highest_attempt: u32,
    /// Current attempt number of each vertex, in graph order; missing entries are 0. A leader adopts only tasks with
    /// these numbers.
    pub attempts: Vec<u32>,
    /// Takeovers by new leaders, the newest last.
    pub takeovers: Vec<Takeover>,
    /// Minimum and desired parallelism that the user requested for each vertex of the running job, in graph order. If
    /// empty, the graph's parallelism applies.
    pub requirements: Vec<(u32, u32)>,
    pub status: JobStatus,
    /// When the job last entered each status.
    pub status_times: BTreeMap<JobStatus, Timestamp>,
    /// The last reported failure.
    pub failure: Option<Failure>,
    /// Details that are shown once the job has ended. Encoded; this crate does not read them.
    pub details: Option<Bytes>,
    /// Retained checkpoints, oldest first. After the job ends, they stay listed until their files are deleted.
    pub checkpoints: Vec<CheckpointPointer>,
    /// Highest checkpoint id used so far. A new leader continues with higher ids.
    pub highest_checkpoint: u64,
    /// For each quota that was lowered since the job was admitted, the highest limit that it has had; `None`: no limit.
    #[serde(default, with = "millrace_types::named::only")]
    pub spared: BTreeMap<Quota, Option<u64>>,
    /// Whether attempts were recorded or adopted since the job was submitted, or last stopped at a barrier.
    #[serde(default, with = "millrace_types::named::only")]
    pub has_progressed: bool,
    /// The bundle's runtimes, which are kept as long as its components.
    #[serde(default, with = "millrace_types::named::only")]
    pub runtimes: BTreeMap<String, Digest>,
}

impl JobRecord {
    /// Returns when the job ended; `None` if it has not.
    pub fn ended_at(&self) -> Option<Timestamp> {
        if self.status.is_terminal() { self.status_times.get(&self.status).copied() } else { None }
    }

    /// Returns the size of the record, without failure and checkpoints, which have limits of their own.
    pub fn bytes(&self) -> u64 {
        self.submission.bytes() + self.details.as_ref().map_or(0, Bytes::len) as u64
    }
}

impl JobRecord {
    /// Returns whether the retained checkpoints are in order, within their limits, and have ids that were marked as
    /// used.
    pub(crate) fn checkpoints_hold(&self) -> bool {
        self.checkpoints.len() <= CHECKPOINTS_PER_JOB_MAX
            && self.checkpoints.is_sorted_by(|a, b| a.id < b.id)
            && self.checkpoints.iter().all(|pointer| pointer.id.0 <= self.highest_checkpoint)
    }
}

/// How long ended jobs are kept: Flink's `jobstore.*`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobRetention {
    /// Maximum number of ended jobs of a tenant: `jobstore.max-capacity`.
    pub capacity_per_tenant: u32,
    /// How long an ended job is kept, in milliseconds: `jobstore.expiration-time`.
    pub expiration_ms: u64,
}

impl Default for JobRetention {
    fn default() -> Self {
        Self { capacity_per_tenant: u32::MAX, expiration_ms: 3_600_000 }
    }
}

/// Returns the blobs of a bundle with these components.
pub(crate) fn blobs_of<'a>(
    tenant: &'a TenantId,
    bundle: &BundleId,
    components: &'a BTreeMap<String, Digest>,
) -> impl Iterator<Item = BlobKey> + 'a {
    let key = |kind, digest| BlobKey { tenant: tenant.clone(), kind, digest };
    let whole = key(BlobKind::Bundle, bundle.digest());
    std::iter::once(whole).chain(components.values().map(move |digest| key(BlobKind::Component, *digest)))
}
