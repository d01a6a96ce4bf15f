//! The names of the ledger's files, and which of them are about this cluster.
//!
//! Epochs are counted in *eras*. A cluster begins a new era when it is restored, or when it is founded on the storage of
//! an earlier one. So it repeats no epoch, and the files of an unrelated cluster are told apart by their names.

use std::collections::BTreeSet;
use std::fmt;

use millrace_types::{JobId, LeaderEpoch, TenantId};

const EPOCHS_PER_ERA: u64 = 1_000_000_000;

pub(super) fn era(epoch: LeaderEpoch) -> u64 {
    epoch.0 / EPOCHS_PER_ERA
}

/// Newer files of one subject compare greater.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name {
    pub(super) epoch: LeaderEpoch,
    pub(super) kind: Kind,
    /// Grows after a failed write, which may still arrive under the old name.
    pub(super) copy: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// This epoch has begun, and all unfinished jobs of that moment are in the ledger.
    Begun,
    /// This era continues the cluster that was founded in the given era.
    Restored(u64),
    /// The record of an unfinished job, without its graphs.
    Job(JobId),
    Ended(JobId),
    /// The graphs of a job, with their hash.
    Graphs(JobId, u64),
    Streams(TenantId),
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.copy {
            0 => write!(f, "{}.", self.epoch.0)?,
            copy => write!(f, "{}-{copy}.", self.epoch.0)?,
        }
        match &self.kind {
            Kind::Begun => f.write_str("epoch.begun"),
            Kind::Restored(founded) => write!(f, "restored.{founded}"),
            Kind::Job(job) => write!(f, "job.{job}"),
            Kind::Ended(job) => write!(f, "ended.{job}"),
            Kind::Graphs(job, hash) => write!(f, "graphs.{job}.{hash}"),
            Kind::Streams(tenant) => write!(f, "streams.{tenant}"),
        }
    }
}

impl Name {
    /// Returns the job that the file is about.
    pub(super) fn job(&self) -> Option<JobId> {
        match self.kind {
            Kind::Job(job) | Kind::Ended(job) | Kind::Graphs(job, _) => Some(job),
            Kind::Begun | Kind::Restored(_) | Kind::Streams(_) => None,
        }
    }

    /// Returns `None` for a file that this release does not know.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (epoch, rest) = text.split_once('.')?;
        let (epoch, copy) = epoch.split_once('-').unwrap_or((epoch, "0"));
        let kind = match rest.split_once('.')? {
            ("epoch", "begun") => Kind::Begun,
            ("restored", founded) => Kind::Restored(founded.parse().ok()?),
            ("job", job) => Kind::Job(job.parse().ok()?),
            ("ended", job) => Kind::Ended(job.parse().ok()?),
            ("graphs", rest) => {
                let (job, hash) = rest.split_once('.')?;
                Kind::Graphs(job.parse().ok()?, hash.parse().ok()?)
            }
            ("streams", tenant) => Kind::Streams(TenantId::new(tenant).ok()?),
            _ => return None,
        };
        Some(Self { epoch: LeaderEpoch(epoch.parse().ok()?), kind, copy: copy.parse().ok()? })
    }
}

/// The files of one cluster, from all its eras.
#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) names: BTreeSet<Name>,
    /// The era in which the cluster was founded.
    pub(super) founded: u64,
    /// The first era that no cluster on this storage has used.
    next_era: u64,
}

impl Listing {
    /// Selects the files of the cluster that has this epoch.
    pub(super) fn of(epoch: LeaderEpoch, mut names: BTreeSet<Name>) -> Self {
        let next_era = era(names.last().map_or(epoch, |newest| newest.epoch.max(epoch))) + 1;
        let restores = names.iter().filter_map(|name| match name.kind {
            Kind::Restored(founded) => Some((era(name.epoch), founded)),
            _ => None,
        });
        let restores: Vec<(u64, u64)> = restores.collect();
        let founded_of = |era| restores.iter().find(|(restored, _)| *restored == era).map_or(era, |(_, first)| *first);
        let founded = founded_of(era(epoch));
        names.retain(|name| founded_of(era(name.epoch)) == founded);
        Self { names, founded, next_era }
    }

    pub(super) fn newest_epoch(&self) -> Option<LeaderEpoch> {
        self.names.last().map(|name| name.epoch)
    }

    /// Returns the start of an era that no cluster on this storage has used.
    pub(super) fn next_era(&self) -> LeaderEpoch {
        LeaderEpoch(self.next_era.saturating_mul(EPOCHS_PER_ERA))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_finds_its_clusters_later_eras_and_not_those_of_another() {
        // The cluster was lost, an empty one was founded on its storage, and then the first was restored.
        let job = JobId::from_bytes([1; 16]);
        let texts = [
            format!("7.job.{job}"),
            format!("7-2.job.{job}"),
            format!("7-10.job.{job}"),
            format!("7.graphs.{job}.99"),
            "1000000001.epoch.begun".to_owned(),
            "2000000000.restored.0".to_owned(),
            "2000000001.streams.acme".to_owned(),
        ];
        let names: BTreeSet<Name> = texts.iter().filter_map(|text| Name::parse(text)).collect();
        assert_eq!(names.iter().map(Name::to_string).collect::<Vec<_>>(), texts);
        for (epoch, files) in [(3, 6), (2_000_000_005, 6), (1_000_000_002, 1)] {
            let listing = Listing::of(LeaderEpoch(epoch), names.clone());
            assert_eq!((listing.names.len(), listing.next_era()), (files, LeaderEpoch(3_000_000_000)));
        }
    }
}
