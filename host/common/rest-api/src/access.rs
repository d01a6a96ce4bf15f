//! Tenants, their quotas and their tokens: Millrace extensions.

use std::collections::BTreeMap;

use millrace_types::{Quota, Role};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::jobs::JobSummary;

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
}

/// `GET /session/provider`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ProviderInfo {
    /// Whether browsers can sign in through an identity provider.
    pub enabled: bool,
}

/// Body of `POST /session/provider`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct ProviderSignIn {
    /// The address of the page, to which the provider sends the browser back.
    pub redirect_uri: String,
}

/// `POST /session/provider`: where the browser goes, and what the page keeps until it is back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ProviderRedirect {
    /// The provider's page.
    pub url: String,
    /// The page must refuse a return whose query parameter `state` differs from this.
    pub state: String,
    /// The proof that the page has begun this sign-in (PKCE).
    pub verifier: String,
}

/// Body of `POST /session/code`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct ProviderCode {
    /// The query parameter `code` with which the browser came back.
    pub code: String,
    /// As `POST /session/provider` returned it.
    pub verifier: String,
    /// As it was sent to `POST /session/provider`.
    pub redirect_uri: String,
}

/// Body of `POST /session`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct SignIn {
    /// A token.
    pub token: String,
}

/// Body of `POST /tokens`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct NewToken {
    /// The token's role. It cannot exceed the role of the caller. State either this or `stream`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    /// The token can append to this stream, and do nothing else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stream: Option<String>,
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
    /// The stream that it is limited to appending to.
    #[serde(default)]
    pub stream: Option<String>,
    /// Who made it: `token:ID`, or `user:SUBJECT` of the identity provider.
    #[serde(default)]
    pub created_by: Option<String>,
}

/// `DELETE /tokens/:tokenid` and `DELETE /tokens`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct TokensRevoked {
    /// The ids of the tokens.
    #[serde(default)]
    pub revoked: Vec<String>,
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
    /// Its limits, which override the cluster's default quotas. `null` removes a default.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub quotas: BTreeMap<Quota, Option<u64>>,
}

/// `GET /tenants/:tenant`.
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
    /// Whether its tokens are refused and its jobs are stopped.
    #[serde(default)]
    pub suspended: bool,
}

/// Body of `PATCH /tenants/:tenant`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct TenantChange {
    /// Refuses the tenant's tokens, and stops its jobs with savepoints. Its data stays.
    pub suspended: bool,
    /// With `"suspended": false`, also resumes the named jobs that the suspension stopped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub resume_jobs: bool,
}

/// `PATCH /tenants/:tenant`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct TenantChanged {
    /// The named jobs that are being resumed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub resumed: Vec<String>,
}

/// A tenant that was removed, and has left data or usage.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct RemovedTenant {
    /// Its name.
    pub name: String,
    /// When it was removed, in milliseconds since 1970.
    pub removed_at: u64,
    /// Whether its data is deleted. Until then, no new tenant can have its name.
    pub purged: bool,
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
    /// Kafka brokers, `HOST:PORT`, including all that they advertise. A host may begin with `*.`.
    #[serde(default)]
    pub kafka: Vec<String>,
    /// Endpoints of other connectors, `CONNECTOR://HOST:PORT`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other: Vec<String>,
}

/// `GET /tenants`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TenantList {
    /// The tenants, sorted by name.
    pub tenants: Vec<TenantInfo>,
    /// Removed tenants that have left data or usage.
    #[serde(default)]
    pub removed: Vec<RemovedTenant>,
    /// Number of tenants that match the search on all pages, including removed ones.
    #[serde(default)]
    pub total: u64,
}

/// A job and its owner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct TenantJob {
    /// The owner.
    pub tenant: String,
    /// The job, as in `GET /jobs/overview`.
    pub job: JobSummary,
    /// The ids of the TaskManagers that have its tasks.
    #[serde(default)]
    pub task_managers: Vec<String>,
}

/// `GET /cluster/jobs`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ClusterJobs {
    /// The jobs of all tenants, newest first.
    pub jobs: Vec<TenantJob>,
}

/// The answer to `DELETE /tenants/:tenant`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TenantRemoval {
    /// What its tables have left on other servers, such as replication slots.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}
