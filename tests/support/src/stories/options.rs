//! Options for the runs of a story, and their values. They may only affect speed and placement, not the output.

use std::collections::BTreeMap;
use std::fmt;

use rand::RngExt;
use rand::rngs::StdRng;

const INTERVAL: &str = "execution.checkpointing.interval";
const SCHEDULER: &str = "jobmanager.scheduler";

/// Only checkpoints on request.
const NEVER: &str = "1 h";

const VALUES: [(&str, &[&str]); 7] = [
    (INTERVAL, &["100 ms", "300 ms", NEVER]),
    (SCHEDULER, &["default", "adaptive"]),
    ("state.backend.type", &["hashmap", "disk"]),
    ("execution.checkpointing.data-inline-threshold", &["0 b", "20 kb"]),
    ("execution.checkpointing.num-retained", &["1", "3"]),
    ("execution.checkpointing.unaligned.enabled", &["false", "true"]),
    ("execution.state-recovery.from-local", &["false", "true"]),
];

/// Options of a run, by name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options(BTreeMap<&'static str, &'static str>);

impl Options {
    pub fn new(random: &mut StdRng) -> Self {
        let value =
            |(name, values): &(&'static str, &[&'static str])| (*name, values[random.random_range(0..values.len())]);
        Self(VALUES.iter().map(value).collect())
    }

    /// Returns whether the job takes periodic checkpoints, which commit its rows.
    pub fn has_checkpoints(&self) -> bool {
        self.0[INTERVAL] != NEVER
    }

    /// Returns whether the job can change its parallelism while it runs.
    pub fn is_adaptive(&self) -> bool {
        self.0[SCHEDULER] == "adaptive"
    }

    /// Returns the options as command line arguments.
    pub fn arguments(&self) -> Vec<String> {
        self.0.iter().flat_map(|(name, value)| ["-D".to_owned(), format!("{name}={value}")]).collect()
    }
}

impl fmt::Display for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let texts: Vec<String> = self.0.iter().map(|(name, value)| format!("{name}={value}")).collect();
        f.write_str(&texts.join(", "))
    }
}
