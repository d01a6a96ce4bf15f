//! The health of a JobManager or TaskManager, a Millrace extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What the probes of a process have found.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ProcessHealth {
    /// Whether it can use the cluster's storage, and that of every job.
    pub reaches_storage: bool,
    /// The ids of the other members, or the other TaskManagers, that it cannot connect to.
    pub unreachable: Vec<String>,
    /// Its clock minus the leader's, in milliseconds, if that is known.
    pub clock_skew_ms: Option<i64>,
    /// One sentence for each thing that is wrong. Empty if the process is healthy.
    pub problems: Vec<String>,
}
