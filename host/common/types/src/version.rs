//! Versions of the protocol between processes, and the rules by which two releases share a cluster.
//!
//! Each release speaks a range of versions. The cluster has one version, which is part of its metadata. All processes
//! speak that one, whatever else they could.
//!
//! Invariants:
//! - The cluster's version never falls.
//! - It rises above the leader's oldest version only when every process can speak the new one.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A version of everything that processes send each other, including the metadata log. 0: none was recorded yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ProtocolVersion(pub u32);

/// Versions below a release's oldest one occur only in stored metadata, whose log is replayed by the rules of its time.
impl ProtocolVersion {
    /// From this version on, the metadata spares admitted jobs a lowered quota, stops the clocks of suspended tenants,
    /// and knows whether a job has run since its last stop. Members of earlier releases would come to another state.
    pub const SPARES_JOBS: Self = Self(15);
    /// From this version on, the metadata has tenants' daily usage, compiler CPU time, failures and request quotas, and a
    /// tenant can be added with its quotas.
    pub const HOSTING: Self = Self(17);
    /// A cluster may have more than 1,000 tenants, and the ended jobs of one tenant can expire separately.
    pub const MANY_TENANTS: Self = Self(17);
    /// From this version on, the metadata has tenants' storage writes.
    pub const STORAGE_WRITES: Self = Self(18);
    /// From this version on, the metadata has the declarations of named jobs.
    pub const NAMED_JOBS: Self = Self(19);
    /// From this version on, a blob in S3 has a name that is never used again.
    pub const BLOB_COPIES: Self = Self(19);
}

impl fmt::Display for ProtocolVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The versions that a process can speak.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionRange {
    pub min: ProtocolVersion,
    pub max: ProtocolVersion,
}

impl VersionRange {
    /// The versions of this release. The oldest one is the newest of the previous release.
    pub const THIS_RELEASE: Self = Self { min: ProtocolVersion(18), max: ProtocolVersion(19) };

    /// Returns the range of the next release that adds a version.
    #[must_use]
    pub const fn of_next_release(self) -> Self {
        Self { min: self.max, max: ProtocolVersion(self.max.0 + 1) }
    }

    /// Returns whether two processes have a version in common.
    pub fn overlaps(self, other: Self) -> bool {
        self.min <= other.max && other.min <= self.max
    }

    /// Returns the version that a leader with this range speaks in a cluster that has recorded `recorded`. It is higher
    /// than the recorded one in a new cluster, and in one that was stopped to skip a release.
    pub fn spoken(self, recorded: ProtocolVersion) -> ProtocolVersion {
        recorded.max(self.min)
    }

    /// Returns the highest version that a leader with this range may record, given the ranges of all other processes.
    pub fn highest_common(self, others: impl IntoIterator<Item = Self>) -> ProtocolVersion {
        self.spoken(others.into_iter().map(|other| other.max).fold(self.max, Ord::min))
    }

    /// Checks that a process with this range can work in a cluster that speaks `cluster`.
    ///
    /// # Errors
    /// Why it cannot, and what to do.
    pub fn admit(self, cluster: ProtocolVersion) -> Result<(), String> {
        let remedy = if cluster > self.max {
            "upgrade it to the release of the other processes; a cluster cannot be downgraded once its protocol \
             version has been raised"
        } else if cluster < self.min {
            "upgrade the cluster one release at a time, and wait until `millrace cluster status` shows the new version"
        } else {
            return Ok(());
        };
        Err(format!("its release speaks protocol {self}, and the cluster speaks version {cluster}: {remedy}"))
    }
}

impl fmt::Display for VersionRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.min == self.max {
            write!(f, "version {}", self.min)
        } else {
            write!(f, "versions {} to {}", self.min, self.max)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consecutive_releases_share_a_cluster_whose_version_rises_with_the_last_process() {
        let old = VersionRange::THIS_RELEASE;
        let (new, newest) = (old.of_next_release(), old.of_next_release().of_next_release());
        assert_eq!(new.spoken(ProtocolVersion(0)), old.max);
        assert_eq!(new.highest_common([new, old]), old.max);
        assert_eq!(old.highest_common([new, new]), old.max);
        assert_eq!(new.highest_common([new, newest]), new.max);
        assert_eq!((old.admit(old.max), new.admit(old.max), newest.admit(new.max)), (Ok(()), Ok(()), Ok(())));
        assert!(old.admit(new.max).unwrap_err().contains("cannot be downgraded"));
        assert!(newest.admit(old.max).unwrap_err().contains("one release at a time"));
        assert!(old.overlaps(new) && newest.overlaps(new) && !old.overlaps(newest));
        // A cluster that was stopped can skip a release.
        assert_eq!(newest.spoken(old.max), new.max);
    }
}
