//! What tenants use, and how much they may: Millrace extensions.

use millrace_types::Quota;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::access::TenantGrants;

/// Resources used in a period or by a job.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct UsedAmounts {
    /// CPU time of guest code.
    pub processor_seconds: f64,
    /// Memory of guest code, in GiB-hours.
    pub memory_gib_hours: f64,
    /// Records that sources read.
    pub records: u64,
    /// Size of these records in bytes.
    pub bytes: u64,
    /// State in checkpoints, in GiB-hours.
    pub state_gib_hours: f64,
    /// CPU time outside guest code: native connectors, state, and exchanges between tasks.
    #[serde(default)]
    pub host_processor_seconds: f64,
    /// Time for which jobs held slots.
    #[serde(default)]
    pub slot_seconds: f64,
    /// Keyed state and timers of running tasks, in memory or on disk, in GiB-hours.
    #[serde(default)]
    pub live_state_gib_hours: f64,
    /// Files, in GiB-hours.
    #[serde(default)]
    pub file_gib_hours: f64,
    /// Savepoints, and checkpoints of ended jobs, in GiB-hours.
    #[serde(default)]
    pub savepoint_gib_hours: f64,
    /// Streams, in GiB-hours.
    #[serde(default)]
    pub stream_gib_hours: f64,
    /// Elapsed time that the compiler took for uploads.
    #[serde(default)]
    pub compile_seconds: f64,
    /// CPU time that the compiler used for uploads.
    #[serde(default)]
    pub compile_processor_seconds: f64,
    /// Requests that wrote to the cluster's storage: streams, checkpoints, logs and uploads.
    #[serde(default)]
    pub storage_writes: u64,
}

/// Resources used in a month.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct MonthUsage {
    /// The month in UTC: `2026-12`.
    pub month: String,
    /// The resources used.
    pub used: UsedAmounts,
}

/// Resources used by a job.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct JobUsage {
    /// The job. Empty in the row for jobs that have left the history, and for usage outside jobs.
    pub jid: String,
    /// Its name.
    pub name: String,
    /// The resources used.
    pub used: UsedAmounts,
}

/// `GET /tenants/:tenant/usage`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct TenantUsage {
    /// The tenant.
    pub tenant: String,
    /// When the tenant was removed, in milliseconds since 1970. Another tenant may have its name since.
    #[serde(default)]
    pub removed_at: Option<u64>,
    /// Usage by month, the newest last.
    pub months: Vec<MonthUsage>,
    /// Usage by job. These rows have the same sum as the months.
    pub jobs: Vec<JobUsage>,
}

/// `GET /cluster/usage`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ClusterUsage {
    /// All tenants, also removed ones whose usage was not deleted.
    pub tenants: Vec<TenantUsage>,
    /// Number of tenants that match the search on all pages.
    #[serde(default)]
    pub total: u64,
}

/// `GET /tenants/:tenant/usage/days`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct DailyUsage {
    /// The tenant.
    pub tenant: String,
    /// Those of the last 62 days that have usage, the newest last.
    pub days: Vec<DayUsage>,
}

/// Resources used on a day.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct DayUsage {
    /// The day in UTC: `2026-12-31`.
    pub day: String,
    /// The sum of all names.
    pub used: UsedAmounts,
    /// Usage by name.
    pub names: Vec<NameUsage>,
}

/// Resources used by all jobs of one name.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct NameUsage {
    /// The name of the deployment or job. Empty for usage outside jobs, such as storage and compilation.
    pub name: String,
    /// The resources used.
    pub used: UsedAmounts,
}

/// A quota beside its use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct QuotaUse {
    /// The quota.
    pub quota: Quota,
    /// What it limits.
    pub description: String,
    /// Whether it counts bytes.
    pub is_bytes: bool,
    /// `null`: the tenant has no limit of its own.
    pub limit: Option<u64>,
    /// `null` for a quota that limits a rate or a share, and not an amount.
    pub used: Option<u64>,
}

/// `GET /quotas`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct QuotaList {
    /// All quotas. `requests` is listed only if the tenant has that limit.
    pub quotas: Vec<QuotaUse>,
    /// What the tenant's jobs and alerts may connect to.
    pub grants: TenantGrants,
}
