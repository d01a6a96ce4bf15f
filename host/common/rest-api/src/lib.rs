//! The JSON types of the REST API. They match Flink 2.3 field for field, with a few Millrace extensions.
//!
//! Server and client share these types, so that neither can drift. Invariants:
//! - Request bodies refuse unknown fields: a misspelt option must not be ignored.
//! - Responses may gain fields, and clients ignore unknown fields.

mod access;
mod alerts;
mod applications;
mod bundles;
pub mod cells;
mod checkpoints;
mod cluster;
mod cluster_summary;
mod declarations;
mod deployments;
mod errors;
mod failed_records;
mod files;
mod group;
mod health;
mod job_details;
mod jobs;
mod logs;
mod metrics;
mod mirrors;
mod peek;
mod plan;
mod previews;
mod processes;
mod rescaling;
mod runtimes;
mod savepoints;
mod sql;
mod state;
mod streams;
mod tables;
mod upgrades;
mod usage;
mod vertices;

pub use access::{
    ClusterJobs, NewTenant, NewToken, ProviderCode, ProviderInfo, ProviderRedirect, ProviderSignIn, RemovedTenant,
    SessionInfo, SignIn, TenantChange, TenantChanged, TenantGrants, TenantInfo, TenantJob, TenantList, TenantRemoval,
    TokenCreated, TokenInfo, TokenList, TokensRevoked,
};
pub use alerts::{AlertInfo, AlertList, Webhook};
pub use applications::{
    ApplicationDetails, ApplicationException, ApplicationExceptionHistory, ApplicationExceptions, ApplicationSummary,
    ApplicationsOverview, ExecutionResult, JobResult,
};
pub use bundles::{
    ApplicationRunResponse, BundleFile, BundleList, BundleManifest, BundleUploaded, EntryPoint, ManifestComponent,
    PlanRequest, RunRequest, RunResponse, UploadQuery,
};
pub use checkpoints::{
    AlignmentSpread, CheckpointConfig, CheckpointCounts, CheckpointEntry, CheckpointStatistics, CheckpointsSummary,
    DurationSpread, Externalization, LatestCheckpoints, Quantile, RestoredCheckpoint, Spread, SubtaskAlignment,
    SubtaskCheckpoint, SubtaskDurations, SubtasksSummary, VertexCheckpoint, VertexCheckpointDetails,
};
pub use cluster::{
    AllocatedSlot, ClusterConfig, ClusterOverview, Features, Hardware, MemoryConfiguration, Metric, Resource,
    TaskManagerDetails, TaskManagerFigures, TaskManagerInfo, TaskManagerList,
};
pub use cluster_summary::{ClusterSummary, TenantLoad};
pub use declarations::{DeclarationPlan, DeclarationRequest, DeclaredJob, DeclaredJobs, DeclaredVersion};
pub use deployments::{
    ClusterDeployments, CodeFile, DeploymentChange, DeploymentInfo, DeploymentList, DeploymentName, DeploymentStatus,
    DeploymentVersion, DeploymentVersions, RollbackRequest, TenantDeployment, VersionCode, VersionOutcome,
};
pub use errors::{ErrorCode, Errors};
pub use failed_records::{FailedRecord, FailedRecords, RecordContent};
pub use files::{FileInfo, FileList, SavepointInfo, SavepointList, SecretInfo, SecretList, SecretStored};
pub use group::{GroupInfo, MemberInfo, NewAddresses, NewMember};
pub use health::ProcessHealth;
pub use job_details::{
    ExceptionEntry, ExceptionHistory, ExecutionConfig, IoFigures, JobConfig, JobDetails, JobExceptions, VertexSummary,
};
pub use jobs::{JobIdWithStatus, JobList, JobStatusInfo, JobSummary, JobsOverview, TaskCounts};
pub use logs::{ClusterFailures, DeploymentLog, JobFailure};
pub use metrics::{
    AggregatedMetric, AttemptAccumulators, DataWarning, FlameGraph, FlameNode, JobAccumulators, MirroredState,
    MirroredTable, SubtaskAccumulators, SubtaskBackpressure, SubtasksAccumulators, UserAccumulator, VertexAccumulators,
    VertexBackpressure,
};
pub use mirrors::{MirrorChange, MirrorDefinition, MirrorInfo, MirrorList, MirrorResync, MirrorStart};
pub use peek::{PeekedRecord, PeekedRecords};
pub use plan::{JobPlan, OperatorKind, PlanChain, PlanInput, PlanNode, PlanOperator, PlanResponse};
pub use previews::{OutputDifference, PreviewVerdict, SinkOutput, SourceSample, TestResult, VersionPreview};
pub use processes::{
    ClientHeartbeat, ConfigEntry, DataSets, EnvironmentInfo, JvmInfo, LogInfo, LogList, LogUrl, ProfileList,
    ThreadDump, ThreadInfo,
};
pub use rescaling::{
    AutoscaledVertex, AutoscalerInfo, LatestRescales, ParallelismRange, RescaleConfig, RescaleCounts, RescaleDetails,
    RescaledSlots, RescaledVertex, RescalesOverview, RescalesSummary, ResourceRequirements, SchedulerStateSpan,
    VertexRequirements,
};
pub use runtimes::{RuntimeInfo, RuntimeList};
pub use savepoints::{
    CheckpointOutcome, CheckpointTriggerRequest, DisposalOutcome, DisposalRequest, FailureCause, OperationState,
    OperationStatus, SavepointOutcome, SavepointTriggerRequest, StopRequest, TriggerResponse,
};
pub use sql::{
    SqlChanges, SqlColumn, SqlDescription, SqlError, SqlOrder, SqlOutcome, SqlRequest, SqlResult, SqlStarted,
};
pub use state::{JsonText, KeySize, StateReport, StatefulOperator};
pub use streams::{Appended, PendingAnswer, StreamFormat, StreamInfo, StreamList, StreamSettings};
pub use tables::{CatalogList, CatalogObject, ObjectKind, TableChange, TableInfo, TableJob, TableList, TableStatus};
pub use upgrades::{UPGRADE_BY_RESTART, UPGRADED_AT_A_BARRIER, UpgradeOutcome, UpgradeRequest};
pub use usage::{
    ClusterUsage, DailyUsage, DayUsage, JobUsage, MonthUsage, NameUsage, QuotaList, QuotaUse, TenantUsage, UsedAmounts,
};
pub use vertices::{
    Aggregate, SubtaskAttempts, SubtaskDetails, SubtaskTimes, VertexDetails, VertexFigures, VertexSubtaskTimes,
    VertexTaskManager, VertexTaskManagers,
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `{}`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Empty {}

/// Rows of a `collect` sink, as `GET /jobs/:jobid/results` returns them. Millrace extension.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct CollectedResults {
    /// The rows from the requested position on. Invalid UTF-8 is replaced.
    pub rows: Vec<String>,
    /// The position to request next.
    pub next: u64,
    /// Whether no more rows will follow.
    pub end: bool,
}

/// The log of a job's tasks, as `GET /jobs/:jobid/log` returns it. Millrace extension.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JobLog {
    /// The newest lines, ordered by time.
    pub log: String,
}
