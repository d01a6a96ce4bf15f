//! Limits of the replicated state. All replicas have to agree on them, so they are constants and not configuration.
//! Lowering one can make an old log unreadable.

/// Maximum number of added tenants, and of tenants that own bundles or jobs.
pub const TENANTS_MAX: usize = 100_000;

/// The same limit while the cluster may have members of release 0.5 or earlier.
pub const LEGACY_TENANTS_MAX: usize = 1_000;

/// Maximum number of valid tokens of a tenant.
pub const TOKENS_PER_TENANT_MAX: usize = 1_000;

/// Maximum number of a tenant's grants of each kind: origins, other endpoints, and variables.
pub const GRANTS_MAX: usize = 100;

/// Maximum number of removed tenants whose data or usage is kept.
pub const REMOVED_TENANTS_MAX: usize = 10_000;

/// Maximum number of a tenant's secrets.
pub const SECRETS_MAX: usize = 100;

/// Maximum length of a secret's value, in bytes.
pub const SECRET_BYTES_MAX: usize = 64 * 1024;

/// Maximum length of an encrypted secret, with its nonce and tag.
pub const SEALED_SECRET_BYTES_MAX: u64 = SECRET_BYTES_MAX as u64 + 256;

/// Maximum size of a tenant's catalog.
pub const CATALOG_BYTES_MAX: u64 = 1024 * 1024;

/// Maximum number of a tenant's named jobs, including the upgrades of its other jobs.
pub const NAMED_JOBS_MAX: usize = 10_000;

/// Maximum number of a tenant's streams.
pub const STREAMS_MAX: usize = 256;

/// Number of a tenant's alerts that are kept. Pending ones are kept up to [`ALERTS_MAX`].
pub const ALERTS_KEPT: usize = 100;
pub const ALERTS_MAX: usize = 1_000;

/// Longest message or error of an alert, in bytes. Longer ones are cut.
pub const ALERT_TEXT_BYTES_MAX: usize = 2_048;

/// Number of recent failures that are kept for a tenant, and for its jobs of one name.
pub const FAILURES_PER_TENANT_MAX: usize = 50;
pub const FAILURES_PER_NAME_MAX: usize = 10;

/// Longest URL of a webhook, in bytes.
pub const URL_BYTES_MAX: u64 = 4_096;

/// Number of months for which a tenant's usage is kept.
pub const USAGE_MONTHS_MAX: usize = 36;

/// Number of days for which a tenant's usage is kept by name.
pub const USAGE_DAYS_MAX: usize = 62;

/// Maximum number of names in a tenant's usage of one day. Further ones count as usage outside jobs.
pub const USAGE_NAMES_PER_DAY_MAX: usize = 2_000;

/// Longest name in a day's usage, in bytes. Longer ones are cut.
pub const USAGE_NAME_BYTES_MAX: usize = 128;

pub const BUNDLES_PER_TENANT_MAX: usize = 1_000;

pub const COMPONENTS_PER_BUNDLE_MAX: usize = 256;

/// Longest name of an application, a component or a job, in bytes.
pub const NAME_BYTES_MAX: usize = 1_024;

/// Maximum number of a tenant's uploads in progress.
pub const UPLOADS_PER_TENANT_MAX: usize = 64;

/// Maximum number of a tenant's blobs that wait for deletion. At this limit, uploads are refused.
pub const CONDEMNED_PER_TENANT_MAX: usize = 10_000;

/// Maximum number of a tenant's jobs that have not ended.
pub const UNFINISHED_JOBS_PER_TENANT_MAX: usize = 1_000;

/// Maximum total size of a tenant's unfinished jobs: arguments, settings and graphs, in bytes.
pub const UNFINISHED_BYTES_PER_TENANT_MAX: u64 = 256 * 1024 * 1024;

/// Maximum size of one job: arguments, settings and graphs, in bytes.
pub const JOB_BYTES_MAX: u64 = 8 * 1024 * 1024;

/// Maximum size of the archived details of a job, in bytes.
pub const DETAILS_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Maximum number of ended jobs kept for a tenant. The job that ended first is removed first.
pub const HISTORY_JOBS_PER_TENANT_MAX: usize = 1_000;

/// Maximum total size of a tenant's ended jobs with their archived details, in bytes. The job that ended first is
/// removed first.
pub const HISTORY_BYTES_PER_TENANT_MAX: u64 = 64 * 1024 * 1024;

pub const VERTICES_PER_JOB_MAX: usize = 10_000;

/// Longest reason of a takeover, in bytes. Longer ones are cut.
pub const TAKEOVER_REASON_BYTES_MAX: usize = 1_024;

/// Maximum number of retained checkpoints of a job, including a claimed savepoint.
pub const CHECKPOINTS_PER_JOB_MAX: usize = 100;

/// Longest path of a checkpoint's folder, in bytes.
pub const CHECKPOINT_FOLDER_BYTES_MAX: usize = 4096;

/// Maximum number of ids reserved by one command.
pub const IDS_PER_BLOCK_MAX: u32 = 1 << 20;

/// Longest line of a stored failure, in bytes. Longer ones are cut.
pub const FAILURE_LINE_BYTES_MAX: usize = 1_024;
