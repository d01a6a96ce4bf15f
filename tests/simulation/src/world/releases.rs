//! Processes of two releases in one cluster. The production rules decide who is admitted and when the cluster's version
//! rises, and messages and log entries pass through the production codec.
//!
//! Invariant: the leader hears only from TaskManagers that can speak the cluster's version.

use std::fmt::Debug;

use millrace_metadata_core::Command;
use millrace_types::{ProtocolVersion, VersionRange, named};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::World;
use crate::next_release::NextRelease;

pub(crate) const OLD: VersionRange = VersionRange { min: VersionRange::THIS_RELEASE.max, ..VersionRange::THIS_RELEASE };
pub(crate) const NEW: VersionRange = OLD.of_next_release();

/// How long a higher version has to be possible before the leader records it, in milliseconds. Without faults, that is
/// enough for all TaskManagers to find a new leader.
const RAISE_DELAY_MS: u64 = 100;

/// The releases of the JobManagers, and of the TaskManagers that start from now on.
#[derive(Debug)]
pub(crate) struct Releases {
    pub(crate) members: [VersionRange; 3],
    /// The member that leads, or led last.
    pub(crate) leader: usize,
    pub(crate) of_new_task_managers: VersionRange,
    /// Time since which the leader could raise the version.
    possible_since: Option<u64>,
}

impl Default for Releases {
    fn default() -> Self {
        Self { members: [OLD; 3], leader: 0, of_new_task_managers: OLD, possible_since: None }
    }
}

impl World {
    pub(crate) fn leaders_release(&self) -> VersionRange {
        self.releases.members[self.releases.leader]
    }

    /// Returns the version that the leader speaks.
    pub(crate) fn version(&self) -> ProtocolVersion {
        self.leaders_release().spoken(self.metadata.version())
    }

    /// Lets any member lead.
    pub(crate) fn elect(&mut self) {
        self.releases.leader = self.rng.below(self.releases.members.len() as u64) as usize;
        self.releases.possible_since = None;
        self.raise_to(self.version());
    }

    /// Raises the version once all members and connected TaskManagers have allowed it for a while, as the leader's
    /// `cluster_version.rs` does.
    pub(crate) fn review_version(&mut self) {
        let Some(manager) = &self.job_manager else { return };
        let connected = manager.connected.keys().filter_map(|number| self.task_managers.get(number));
        let others = connected.map(|task_manager| task_manager.release).chain(self.releases.members);
        let possible = self.leaders_release().highest_common(others);
        if possible <= self.version() {
            self.releases.possible_since = None;
        } else if *self.releases.possible_since.get_or_insert(self.now) + RAISE_DELAY_MS <= self.now {
            self.raise_to(possible);
        }
    }

    fn raise_to(&mut self, version: ProtocolVersion) {
        let raised = self.metadata.apply(self.as_read(self.leaders_release(), Command::RaiseVersion { version }));
        assert!(raised.is_ok(), "{raised:?}");
        self.releases.members.iter().for_each(|member| self.check_speaks(*member));
    }

    /// Checks that a process takes part only if it can speak the cluster's version.
    pub(crate) fn check_speaks(&self, release: VersionRange) {
        let version = self.version();
        assert!(release.min <= version && version <= release.max, "{release} takes part at version {version}");
    }

    /// Returns a value as its reader gets it from a process of this release. Seeds with one release save the time.
    pub(crate) fn as_read<T>(&self, writer: VersionRange, value: T) -> T
    where
        T: Serialize + DeserializeOwned + PartialEq + Debug,
    {
        if self.scenario.plan.mixes_releases() { through_codec(writer, &value, |read| read) } else { value }
    }
}

/// Encodes a value as a process of this release does, and decodes it. `complete` rebuilds what is not encoded.
pub(crate) fn through_codec<T>(writer: VersionRange, value: &T, complete: fn(T) -> T) -> T
where
    T: Serialize + DeserializeOwned + PartialEq + Debug,
{
    let bytes = if writer == OLD { named::encode(value) } else { named::encode(&NextRelease(value)) };
    let read = bytes.and_then(|bytes| named::decode(&bytes)).map(complete);
    let read = read.unwrap_or_else(|error| panic!("{error}, when {writer} wrote {value:?}"));
    assert_eq!(read, *value, "{writer} wrote something else than was read");
    read
}
