//! The JobManager: the JobMasters, the ResourceManager, and the services that answer clients.
//!
//! [`Services`] lists those services. The [`Dispatcher`] runs jobs; named jobs, tables, SQL statements, streams and
//! tenancy have services of their own. The JobMasters and the ResourceManager are shells around pure cores.
//!
//! A shell owns one core. It feeds the core with messages from a bounded inbox, IO results and deadlines. It then
//! executes the commands that the core returns.
//!
//! Invariants:
//! - All shells belong to one tenure of a leader and end with it ([`leadership`]).
//! - A shell keeps reading its inbox while it waits for another shell, so full queues cannot deadlock. Commands leave
//!   through an outbox that the shell drains concurrently ([`shell`]).
//! - Each job has one supervised JobMaster: if it panics, only that job fails.
//! - Clients learn of a decision only after it was written to the metadata log.
//! - A tenant's data is reached only through a [`TenantDispatcher`] or a [`Scoped`] service, which sees nothing of
//!   other tenants.

mod admin_token;
mod alerts;
mod checkpoints;
mod clock;
mod dispatcher;
mod error;
#[doc(hidden)]
pub mod fuzzing;
mod housekeeping;
mod in_memory;
mod inspection;
mod job;
mod job_master;
mod leadership;
mod mandates;
mod mirrors;
mod monitoring;
mod mount_points;
mod named_jobs;
mod options;
mod planning;
mod previews;
mod probes;
mod query_threads;
mod records;
mod resources;
mod scoped;
mod secret_keys;
mod services;
mod shell;
mod statements;
mod storage_writes;
mod streams;
mod tables;
mod tenancy;
mod trial;
mod waiting_callers;

pub use admin_token::AdminToken;
pub use alerts::service::{Alerting, TenantAlerts};
pub use clock::now;
pub use dispatcher::flows::{JobFlow, VertexFlow, input_watermark, time_share};
pub use dispatcher::jobs::{JobInfo, RunRequest, Submitted};
pub use dispatcher::peeks::PeekedRecords;
pub use dispatcher::savepoints::SavepointRequest;
pub use dispatcher::{Dispatcher, Overview, TenantDispatcher};
pub use error::DispatcherError;
pub use inspection::Inspection;
pub use job::declared_name::DeclaredName;
pub use job::operations::Outcome;
pub use job::results::{ResultRows, ResultsError};
pub use job::run_settings::{
    ClaimMode, RECOVERY_PATH, RUN_OPTIONS, RunSettings, inline_bytes, recovery_options, run_option_keys, state_backend,
};
pub use leadership::cluster::JobManager;
pub use leadership::group::Group;
pub use leadership::lead::Lead;
pub use mandates::{Mandate, Mandates, Work};
pub use millrace_job_core::{
    AUTOSCALER_OPTIONS, AutoscalerOptions, CHECKPOINT_OPTIONS, CheckpointOptions, RESTART_OPTIONS, RestartOptions,
    SCHEDULER_OPTIONS, SchedulerOptions,
};
pub use millrace_metadata::{GroupStatus, MemberAddresses, MemberId, MemberRole, MemberStatus};
pub use millrace_resource_core::{
    NAMED_JOB_SLOTS_MAX, SLOTS_PER_TASK_MANAGER_MAX, WORKER_OPTIONS, WorkerId, WorkerOptions,
};
pub use millrace_sandbox::{MemoryBudget, Purpose, Reservation};
pub use millrace_streams::{AnswerStart, Append, Appended, Stream, StreamError};
pub use mirrors::plan::{MirrorPlan, Snapshots, mirror_name};
pub use mirrors::service::TenantMirrors;
pub use mirrors::stored::Mirror;
pub use monitoring::data_warnings::data_warnings;
pub use monitoring::flame_graphs::{FlameGraph, FlameOptions, FlameSample, SubtaskSamples};
pub use monitoring::stats::ClusterStats;
pub use monitoring::traces::TraceOptions;
pub use mount_points::{MOUNTS_FILE, MountPoints};
pub use named_jobs::declarations::AcceptedChange;
pub use named_jobs::deployments::DEFAULT_WAIT;
pub use named_jobs::service::{NamedJobs, TenantNamedJobs};
pub use named_jobs::settings::VersionSettings;
pub use named_jobs::upgrades::UpgradeRequest;
pub use options::JobManagerOptions;
pub use planning::arguments::split_arguments;
pub use planning::binding::Binding;
pub use planning::headers::visible_arguments;
pub use planning::instance_quotas::InstanceQuotas;
pub use planning::planner::{Plan, PlanInput, Planner};
pub use planning::programs::is_path_endpoint;
pub use planning::sql::{SCRIPT_BYTES_MAX, describe_sql};
pub use planning::uploads::{BundleUpload, inspect_components};
pub use previews::batch_check::batch_dependence;
pub use previews::{Previews, TenantPreviews, TestRequest};
pub use query_threads::on_query_threads;
pub use resources::driver::{DriverError, ResourceDriver, Supervisor};
pub use resources::gateway::{GatewayError, TaskManagerGateway};
pub use resources::notes::WorkerStatus;
pub use scoped::Scoped;
pub use secret_keys::SecretKeys;
pub use services::Services;
pub use statements::service::{Statements, TenantStatements};
pub use streams::Streams;
pub use streams::handle::TenantStreams;
pub use tables::changes::{RowChange, TableChanges};
pub use tables::health::TableHealth;
pub use tables::service::{Tables, TenantTables};
pub use tables::snapshot::TableSnapshot;
pub use tenancy::access::{AccessControl, NewToken, Principal, TenantTokens};
pub use tenancy::accounting::{Accounting, TenantAccounting};
pub use tenancy::files::{FileEntry, FileListing, FileUpload, Files, ListOptions, OpenedPath, TenantFiles};
pub use tenancy::quotas::{AskedCapability, Quotas, TenantQuotas};
pub use tenancy::savepoint_list::StoredSavepoint;
pub use tenancy::secrets::{Secrets, TenantSecrets};
pub use tenancy::server_paths::ServerPaths;
pub use tenancy::tenants::Tenants;
pub use waiting_callers::WaitingCaller;
