//! The files, savepoints and secrets that a tenant stores: Millrace extensions.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::deployments::DeploymentName;

/// A file or folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct FileInfo {
    /// Its path in the tenant's folder. Jobs call it `files://PATH`.
    pub path: String,
    /// Whether it is a folder.
    pub is_folder: bool,
    /// Its length; 0 for a folder.
    pub bytes: u64,
    /// When it was last written, in milliseconds since 1970.
    pub modified_at: u64,
}

/// `GET /files`, or `GET /files/:path` of a folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct FileList {
    /// The entries, sorted by path.
    pub files: Vec<FileInfo>,
    /// Whether there are more: ask again with the last path as `after`.
    pub more: bool,
}

/// A savepoint, or a checkpoint that an ended job has left.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct SavepointInfo {
    /// Its id.
    pub id: String,
    /// Where it lies. A run takes this or the id as `savepointPath`.
    pub location: String,
    /// Whether it is a checkpoint. Only savepoints can be downloaded.
    pub is_checkpoint: bool,
    /// The job that wrote it; `null` if its metadata cannot be read.
    pub job: Option<String>,
    /// That job's name, while it is in the history.
    #[serde(default)]
    pub job_name: Option<String>,
    /// Its size.
    pub bytes: u64,
    /// When it was written or uploaded, in milliseconds since 1970.
    pub created_at: u64,
    /// When the cluster deletes it, in milliseconds since 1970. Absent if it stays for good.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<u64>,
}

/// `GET /savepoints`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct SavepointList {
    /// The newest first.
    pub savepoints: Vec<SavepointInfo>,
}

/// A secret, without its value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct SecretInfo {
    /// Its name.
    pub name: String,
    /// When it was last set, in milliseconds since 1970.
    pub updated_at: u64,
}

/// `GET /secrets`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct SecretList {
    /// The secrets, sorted by name.
    pub secrets: Vec<SecretInfo>,
    /// Whether the cluster has a key to encrypt secrets. Without one, none can be set.
    pub enabled: bool,
}

/// The response to `PUT /secrets/:name`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretStored {
    /// The deployments that still run with the earlier value. Deploy them again with `refresh-secrets`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outdated_deployments: Vec<DeploymentName>,
}
