//! `/cluster/summary`: what an operator looks at first, across all tenants. A Millrace extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::deployments::TenantDeployment;
use crate::usage::UsedAmounts;

/// `GET /cluster/summary`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ClusterSummary {
    /// Number of tenants.
    pub tenants: usize,
    /// Number of jobs that have not ended.
    pub jobs: usize,
    /// Up to 25 named jobs that are restarting, have failed, wait for slots or have warnings. Failed ones come last.
    pub unhealthy: Vec<TenantDeployment>,
    /// Number of further unhealthy named jobs. `GET /cluster/deployments?unhealthy=true` lists them all.
    pub unchecked: usize,
    /// The ten tenants that have used the most CPU time since the start of yesterday in UTC, the heaviest first.
    pub heaviest: Vec<TenantLoad>,
}

/// What a tenant has used recently.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct TenantLoad {
    /// The tenant's name.
    pub tenant: String,
    /// Number of its jobs that have not ended.
    pub jobs: usize,
    /// The resources used.
    pub used: UsedAmounts,
}
