//! Roles and quotas.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use crate::suggestion;

/// The permissions of a user. Each role includes those of the roles before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Look at the tenant's jobs and bundles.
    Viewer,
    /// Cancel, stop, rescale and restart its jobs, and take savepoints.
    Operator,
    /// Upload, run and delete code, and issue tokens to other users of the tenant.
    Developer,
    /// Manage the cluster: all tenants, the JobManagers, the logs of processes.
    Admin,
}

impl Role {
    /// All roles, the weakest first.
    pub const ALL: [Self; 4] = [Self::Viewer, Self::Operator, Self::Developer, Self::Admin];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Operator => "operator",
            Self::Developer => "developer",
            Self::Admin => "admin",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

fn did_you_mean<'a>(text: &str, known: impl Iterator<Item = &'a str>) -> String {
    suggestion(text, known).map_or_else(String::new, |meant| format!("; did you mean \"{meant}\"?"))
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("there is no role \"{0}\"{1}: the roles are viewer, operator, developer and admin")]
pub struct RoleError(String, String);

impl FromStr for Role {
    type Err = RoleError;

    fn from_str(text: &str) -> Result<Self, RoleError> {
        Self::ALL.into_iter().find(|role| role.name() == text).ok_or_else(|| {
            let hint = did_you_mean(text, Self::ALL.iter().map(|role| role.name()));
            RoleError(text.chars().take(80).collect(), hint)
        })
    }
}

impl JsonSchema for Role {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Role".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "enum": Self::ALL.map(Self::name) })
    }
}

/// A limit on a tenant's resources. Quotas are persisted, so add new variants only at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Quota {
    /// Jobs that have not ended.
    Jobs,
    Bundles,
    /// The parallelism of any operator.
    Parallelism,
    /// The tenant's CPU weight; the default is 1. Applies only to jobs that start after it is set.
    Weight,
    /// Slots of all jobs.
    Slots,
    /// Instances on each TaskManager.
    Instances,
    /// Linear memory of one instance, in bytes.
    InstanceMemory,
    /// Linear memory of all instances on each TaskManager, in bytes.
    Memory,
    /// All bundles, in bytes.
    BundleBytes,
    /// Total state in the newest checkpoints of all jobs, in bytes. No job starts while the tenant exceeds it.
    CheckpointBytes,
    /// Log lines per second of each instance.
    LogLines,
    /// Concurrent uploads.
    Uploads,
}

impl Quota {
    pub const ALL: [Self; 12] = [
        Self::Jobs,
        Self::Bundles,
        Self::Parallelism,
        Self::Weight,
        Self::Slots,
        Self::Instances,
        Self::InstanceMemory,
        Self::Memory,
        Self::BundleBytes,
        Self::CheckpointBytes,
        Self::LogLines,
        Self::Uploads,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Jobs => "jobs",
            Self::Bundles => "bundles",
            Self::Parallelism => "parallelism",
            Self::Weight => "weight",
            Self::Slots => "slots",
            Self::Instances => "instances",
            Self::InstanceMemory => "instance-memory",
            Self::Memory => "memory",
            Self::BundleBytes => "bundle-bytes",
            Self::CheckpointBytes => "checkpoint-bytes",
            Self::LogLines => "log-lines",
            Self::Uploads => "uploads",
        }
    }

    /// Returns whether the quota is measured in bytes.
    pub const fn is_bytes(self) -> bool {
        matches!(self, Self::InstanceMemory | Self::Memory | Self::BundleBytes | Self::CheckpointBytes)
    }
}

impl fmt::Display for Quota {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("there is no quota \"{0}\"{1}: there are {all}", all = Quota::ALL.map(Quota::name).join(", "))]
pub struct QuotaError(String, String);

impl FromStr for Quota {
    type Err = QuotaError;

    fn from_str(text: &str) -> Result<Self, QuotaError> {
        Self::ALL.into_iter().find(|quota| quota.name() == text).ok_or_else(|| {
            let hint = did_you_mean(text, Self::ALL.iter().map(|quota| quota.name()));
            QuotaError(text.chars().take(80).collect(), hint)
        })
    }
}

impl JsonSchema for Quota {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Quota".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "enum": Self::ALL.map(Self::name) })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn names_are_read_back_and_others_refused() {
        for role in Role::ALL {
            assert_eq!(role.to_string().parse::<Role>().unwrap(), role);
            assert_eq!(serde_json::to_value(role).unwrap(), role.name());
        }
        for quota in Quota::ALL {
            assert_eq!(quota.to_string().parse::<Quota>().unwrap(), quota);
            assert_eq!(serde_json::to_value(quota).unwrap(), quota.name());
        }
        assert!(Role::Viewer < Role::Operator && Role::Developer < Role::Admin);
        let error = "develper".parse::<Role>().unwrap_err().to_string();
        assert!(error.contains("did you mean \"developer\"?"), "{error}");
    }
}
