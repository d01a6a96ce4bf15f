//! The cluster's runtimes for Python and JavaScript: a Millrace extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /runtimes`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RuntimeList {
    /// The runtimes, newest first.
    pub runtimes: Vec<RuntimeInfo>,
}

/// An interpreter that the cluster supplies to source and thin bundles.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct RuntimeInfo {
    /// `python` or `javascript`.
    pub language: String,
    /// Its SHA-256.
    pub digest: String,
    /// The release of the SDK that it contains, such as `0.6`.
    pub sdk_version: String,
    /// Its size, in bytes.
    pub size_bytes: u64,
    /// Whether new source is bound to it.
    pub current: bool,
    /// Whether it came with a JobManager, and not from an administrator.
    pub shipped: bool,
}
