//! What a user declares for a job, and how two such versions differ.

use std::collections::{BTreeMap, BTreeSet};

use millrace_types::{BundleId, Digest, StateBackendKind, Timestamp};
use serde::{Deserialize, Serialize};

/// Bounds of the time in which a version has to complete a checkpoint, in milliseconds.
pub const TIMEOUT_MS: std::ops::RangeInclusive<u64> = 1_000..=86_400_000;

/// That time, unless the user states another.
pub const DEFAULT_TIMEOUT_MS: u64 = 300_000;

/// What a user declares for a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    pub bundle: BundleId,
    /// A digest of the files in the bundle, which stays the same if they are packed again.
    pub content: Option<Digest>,
    /// Whether another bundle with the same content is a change too, because it is bound to another runtime.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rebinds: bool,
    pub args: Vec<String>,
    /// Environment variables, with their references to secrets.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    pub parallelism: Option<u32>,
    pub options: BTreeMap<String, String>,
    /// A higher one leaves the job's state behind.
    pub generation: u32,
    /// The savepoint that a generation begins with.
    pub start_from: Option<String>,
    pub allow_non_restored_state: bool,
    /// The time in which the version has to complete a checkpoint, in milliseconds.
    pub timeout_ms: u64,
    /// For a mirror: the JSON from which the leader has generated the bundle.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub definition: Option<String>,
    /// When its code, arguments and variables were deployed. The leader sets this, and it is never a difference.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployed_at: Option<Timestamp>,
}

impl Version {
    /// Returns whether a change to another version would leave the job's code as it is.
    pub fn has_same_code(&self, to: &Self) -> bool {
        let has_same_content = self.content.is_some() && self.content == to.content;
        self.bundle.digest() == to.bundle.digest() || (has_same_content && !to.rebinds)
    }

    /// Returns the size of the parts that a user can make large.
    pub fn settings_bytes(&self) -> usize {
        let args: usize = self.args.iter().map(String::len).sum();
        let pairs: usize = self.env.iter().chain(&self.options).map(|(key, value)| key.len() + value.len()).sum();
        args + pairs + self.definition.as_ref().map_or(0, String::len)
    }

    /// Returns in words what a running job would notice of a change to another version.
    pub(super) fn differences(&self, to: &Self) -> Vec<String> {
        let mut differences = Vec::new();
        if !self.has_same_code(to) {
            // A thin bundle gets its id only when it is uploaded, so a plan shows the digests of the files instead.
            let has_new_content = self.content.zip(to.content).is_some_and(|(old, new)| old != new);
            let named = |version: &Self| match version.content.filter(|_| has_new_content) {
                Some(content) => format!("{} (content {:.8})", version.bundle.file_name(), content.to_string()),
                None => format!("{} ({:.8})", version.bundle.file_name(), version.bundle.digest().to_string()),
            };
            differences.push(format!("bundle: {} -> {}", named(self), named(to)));
        }
        if self.args != to.args {
            differences.push(format!("args: {:?} -> {:?}", self.args, to.args));
        }
        let mut compare = |key: &str, before: Option<String>, after: Option<String>| {
            if before != after {
                let [before, after] = [before, after].map(|value| value.unwrap_or_else(|| "unset".to_owned()));
                differences.push(format!("{key}: {before} -> {after}"));
            }
        };
        let parallelism = |version: &Self| version.parallelism.map(|number| number.to_string());
        compare("parallelism", parallelism(self), parallelism(to));
        for key in self.changed_options(to) {
            compare(key, self.options.get(key).cloned(), to.options.get(key).cloned());
        }
        for name in self.env.keys().chain(to.env.keys()).collect::<BTreeSet<_>>() {
            let quoted = |version: &Self| version.env.get(name).map(|value| format!("{value:?}"));
            compare(&format!("env.{name}"), quoted(self), quoted(to));
        }
        differences
    }

    /// Returns whether a change to another version could change what the job does with a record.
    pub fn computes_differently(&self, to: &Self) -> bool {
        !self.has_same_code(to) || self.args != to.args || self.env != to.env
    }

    /// Returns whether another version differs at most in code, arguments and variables, which can change at a barrier.
    pub fn runs_like(&self, other: &Self) -> bool {
        (self.generation, self.parallelism) == (other.generation, other.parallelism)
            && self.changed_options(other).is_empty()
    }

    /// Returns the options that mean something else in another version. A state backend has several names, and stored
    /// versions can have `redb` where their users wrote `disk`.
    fn changed_options<'a>(&'a self, to: &'a Self) -> BTreeSet<&'a String> {
        let backend = |version: &Self| StateBackendKind::named(version.options.get(StateBackendKind::OPTION)?);
        let has_same_backend = backend(self).is_some() && backend(self) == backend(to);

        let keys = self.options.keys().chain(to.options.keys());
        keys.filter(|key| self.options.get(*key) != to.options.get(*key))
            .filter(|key| !(has_same_backend && *key == StateBackendKind::OPTION))
            .collect()
    }
}
