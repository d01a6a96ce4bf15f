//! Alerts about a tenant's jobs and quotas: a Millrace extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Body of `PUT /alerts/webhook`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Webhook {
    /// Where alerts are posted. The tenant needs a grant for its origin.
    pub url: String,
    /// The name of the secret that signs them.
    pub secret: String,
}

/// An alert.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct AlertInfo {
    /// Its id: the header `webhook-id` of every attempt to deliver it.
    pub id: String,
    /// `job.failed`, `job.restarting`, `job.checkpoints-stalled`, `mirror.table-paused`, `quota.reached` or `test`.
    pub kind: String,
    /// The job that it is about.
    pub jid: Option<String>,
    /// That job's name.
    pub job_name: Option<String>,
    /// What has happened.
    pub message: String,
    /// When, in milliseconds since 1970.
    pub raised_at: u64,
    /// `pending`, `delivered`, `failed`, or `none` if there was no webhook.
    pub delivery: String,
    /// Why the last attempt to deliver it failed.
    pub error: Option<String>,
}

/// `GET /alerts`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct AlertList {
    /// Where alerts are sent.
    pub webhook: Option<Webhook>,
    /// The most recent alerts, the newest first.
    pub alerts: Vec<AlertInfo>,
}
