//! Quotas: limits on what a tenant may use.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use crate::quantity::{format_bytes, parse_bytes};
use crate::suggestion::did_you_mean;

/// The room that even an empty file takes on a disk, in bytes.
const BLOCK_BYTES: u64 = 4096;

/// Returns what a file of this length counts against a quota. Otherwise tiny files could fill a disk within it.
pub const fn stored_bytes(length: u64) -> u64 {
    if length == 0 { BLOCK_BYTES } else { length.div_ceil(BLOCK_BYTES).saturating_mul(BLOCK_BYTES) }
}

macro_rules! quotas {
    ($($quota:ident $name:literal $is_bytes:literal $description:literal,)*) => {
        /// A limit on a tenant's resources. Quotas are persisted, so add new ones only at the end.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub enum Quota {
            $(#[doc = $description] #[serde(rename = $name)] $quota,)*
        }

        impl Quota {
            pub const ALL: [Self; [$($name),*].len()] = [$(Self::$quota),*];

            pub const fn name(self) -> &'static str {
                match self { $(Self::$quota => $name,)* }
            }

            /// Returns whether the quota is measured in bytes.
            pub const fn is_bytes(self) -> bool {
                match self { $(Self::$quota => $is_bytes,)* }
            }

            /// Returns what the quota limits.
            pub const fn description(self) -> &'static str {
                match self { $(Self::$quota => $description,)* }
            }
        }
    };
}

quotas! {
    Jobs "jobs" false "jobs that have not ended",
    Bundles "bundles" false "uploaded bundles",
    Parallelism "parallelism" false "the parallelism of any operator",
    Weight "weight" false "the tenant's CPU share for guest code, relative to the default of 1",
    Slots "slots" false "slots of all jobs",
    Instances "instances" false "guest instances on each TaskManager",
    InstanceMemory "instance-memory" true "memory of one guest instance",
    Memory "memory" true "memory of instances, state and timers on each TaskManager",
    BundleBytes "bundle-bytes" true "all bundles",
    CheckpointBytes "checkpoint-bytes" true "state in the newest checkpoints of all jobs",
    LogLines "log-lines" false "log lines of each instance per second",
    Uploads "uploads" false "bundles that are being received or compiled",
    ProcessorPercent "processor-percent" false "CPU time on each TaskManager; 100 is one CPU",
    StateBytes "state-bytes" true "state and timers in memory and on disk, on each TaskManager",
    SavepointBytes "savepoint-bytes" true "savepoints, and retained checkpoints of ended jobs",
    FileBytes "file-bytes" true "all files",
    Streams "streams" false "streams",
    StreamBytes "stream-bytes" true "all streams",
    Requests "requests" false "REST requests per second",
}

impl Quota {
    /// Returns the beginning of a message about a limit that is in the way.
    pub fn reached(self, limit: u64) -> String {
        let limit = if self.is_bytes() { format_bytes(limit) } else { limit.to_string() };
        format!("the tenant has reached its quota {self} of {limit}")
    }
}

/// Parses `QUOTA=LIMIT`, in which the limit may be `none`.
///
/// # Errors
/// What is wrong with the text.
pub fn parse_quota(text: &str) -> Result<(Quota, Option<u64>), String> {
    let (name, limit) = text.split_once('=').ok_or("expected QUOTA=NUMBER, such as jobs=20")?;
    let quota: Quota = name.parse().map_err(|error: QuotaError| error.to_string())?;
    if limit == "none" {
        return Ok((quota, None));
    }
    if quota.is_bytes() {
        return Ok((quota, Some(parse_bytes(limit).map_err(|error| error.to_string())?)));
    }
    let limit = limit.parse().map_err(|_| format!("\"{limit}\" is neither a whole number nor `none`"))?;
    Ok((quota, Some(limit)))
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
    fn names_are_read_back_and_the_manual_has_them_all() {
        let manual = include_str!("../../../../docs/operate/tenants.md");
        for quota in Quota::ALL {
            assert_eq!(quota.to_string().parse::<Quota>().unwrap(), quota);
            assert_eq!(serde_json::to_value(quota).unwrap(), quota.name());
            assert!(manual.contains(&format!("`{quota}`")), "{quota}");
        }
    }
}
