//! Tenants, their quotas and their tokens: Millrace extensions.

use std::collections::BTreeMap;

use millrace_types::{Quota, Role};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /session`: the caller's tenant and rights.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct SessionInfo {
    /// The caller's tenant.
    pub tenant: String,
    /// The caller's role.
    pub role: Role,
    /// Whether the cluster requires tokens. If it does not, every caller is an admin.
    pub authentication: bool,
    /// Whether the cluster is open to the network only because its data is from a release without tokens.
    #[serde(default)]
    pub tokens_waived: bool,
}

/// Body of `POST /session`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct SignIn {
    /// A token.
    pub token: String,
}

/// Body of `POST /tokens`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct NewToken {
    /// The token's role. It cannot exceed the role of the caller.
    pub role: Role,
    /// A name for the token, chosen by its creator.
    #[serde(default)]
    pub name: String,
    /// Lifetime in seconds. Without it the token is valid until it is revoked.
    #[serde(default)]
    pub expires_in_seconds: Option<u64>,
}

/// `POST /tokens`: the only response that contains the token itself.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct TokenCreated {
    /// The token itself.
    pub token: String,
    /// The token's entry in `GET /tokens`.
    #[serde(flatten)]
    pub info: TokenInfo,
}

/// A token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct TokenInfo {
    /// The token's id.
    pub id: String,
    /// The name that its creator chose.
    pub name: String,
    /// The tenant that the token belongs to.
    pub tenant: String,
    /// The role that it grants.
    pub role: Role,
    /// When it was created, in milliseconds since 1970.
    pub created_at: u64,
    /// When it expires, in milliseconds since 1970. `null`: it is valid until it is revoked.
    pub expires_at: Option<u64>,
}

/// `GET /tokens`: the valid tokens of the tenant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TokenList {
    /// The tokens.
    pub tokens: Vec<TokenInfo>,
}

/// Body of `POST /tenants`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewTenant {
    /// At most 40 lower-case letters, digits and `-`, beginning with a letter.
    pub name: String,
}

/// A tenant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct TenantInfo {
    /// Its name.
    pub name: String,
    /// Number of its jobs that have not ended.
    pub jobs: u32,
    /// Its limits, by quota.
    pub quotas: BTreeMap<Quota, u64>,
    /// The resources that the tenant's code may access.
    pub grants: TenantGrants,
}

/// Body of `PUT /tenants/:tenant/grants`: the resources that a tenant's code may access. Guest code can use a resource
/// only if its bundle also requests it. Connectors need only the grant.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct TenantGrants {
    /// Allowed origins: `https://HOST`, `http://HOST:PORT`, and `private:http://HOST` on a private network.
    #[serde(default)]
    pub http: Vec<String>,
    /// Environment variables of the TaskManagers.
    #[serde(default)]
    pub env: Vec<String>,
    /// Kafka brokers, `HOST:PORT`. Any brokers that they advertise are allowed too.
    #[serde(default)]
    pub kafka: Vec<String>,
}

/// Resources used in a month or by a job.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct UsedAmounts {
    /// CPU time of guest code.
    pub processor_seconds: f64,
    /// Memory of guest code, in GiB-hours.
    pub memory_gib_hours: f64,
    /// Records that tasks received from other tasks or read from sources.
    pub records: u64,
    /// Size of these records in bytes.
    pub bytes: u64,
    /// State in checkpoints, in GiB-hours.
    pub state_gib_hours: f64,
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

/// Resources used by a job. The entry is removed when the job leaves the history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct JobUsage {
    /// The job.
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
    /// Usage by month, the newest last.
    pub months: Vec<MonthUsage>,
    /// Usage by job.
    pub jobs: Vec<JobUsage>,
}

/// `GET /tenants`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TenantList {
    /// The tenants, sorted by name.
    pub tenants: Vec<TenantInfo>,
}
