//! Makes the group follow its members' lists of peers, as a StatefulSet changes them with its number of replicas.
//!
//! Each member keeps announcing its list to the leader. The leader changes the group by Raft's ordinary steps
//! (`plan.rs`), so no list, however outdated, can lose a write or split the group. Announcements are not stored: a new
//! leader has them all again within a moment.

mod plan;
mod roster;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use futures::future::join_all;
use openraft::ChangeMembers;

use plan::Step;
pub(crate) use roster::Roster;

use crate::error::MetadataError;
use crate::group::Group;
use crate::leadership::Leadership;
use crate::options::Timing;
use crate::peers::Peers;
use crate::types::{Announcement, MemberId, Members};

/// A member that follows its list of peers.
pub(crate) struct Replica {
    pub(crate) member: MemberId,
    pub(crate) list: Members,
    pub(crate) timing: Timing,
    pub(crate) group: Group,
    pub(crate) peers: Peers,
    pub(crate) roster: Arc<Roster>,
    pub(crate) restore_marker: PathBuf,
}

impl Replica {
    /// Runs until the runtime ends.
    pub(crate) async fn run(self) {
        tokio::join!(self.announce(), self.reconcile());
    }

    async fn announce(&self) {
        let started = Instant::now();
        loop {
            let uptime_ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
            let announcement = Announcement { member: self.member, peers: self.list.clone(), uptime_ms };
            let leadership = self.group.leadership.borrow().clone();
            let has_place = match leadership {
                Leadership::Leader { .. } => self.roster.hear(announcement),
                Leadership::Follower { leader, addresses } => {
                    self.tell(&Members::from([(leader, addresses)]), &announcement).await
                }
                Leadership::NoLeader => self.tell(&self.list, &announcement).await,
            };
            if has_place {
                self.group.has_place.store(true, std::sync::atomic::Ordering::Release);
            }
            tokio::time::sleep(self.timing.heartbeat_interval).await;
        }
    }

    /// Returns whether one of the members leads, and confirms this member's place.
    async fn tell(&self, members: &Members, announcement: &Announcement) -> bool {
        let calls = members.iter().filter(|(id, _)| **id != self.member).map(|(id, addresses)| {
            let call = self.peers.announce(*id, addresses, announcement.clone());
            tokio::time::timeout(self.timing.election_timeout / 2, call)
        });
        join_all(calls).await.into_iter().any(|answer| matches!(answer, Ok(Ok(true))))
    }

    async fn reconcile(&self) {
        let mut led_since = None;
        loop {
            tokio::time::sleep(self.timing.heartbeat_interval).await;
            let Some(layout) = self.roster.layout() else {
                led_since = None;
                continue;
            };
            let led_for = led_since.get_or_insert_with(Instant::now).elapsed();
            let Some(step) = layout.next_step(led_for) else { continue };
            // Only this member knows that it was restored, so no other may lead until it has caught up.
            if self.restore_marker.exists() {
                continue;
            }
            tracing::info!(?step, "changing the group's membership to match --peers");
            if let Err(error) = self.take(step).await {
                tracing::warn!(%error, "the membership change failed; the leader will retry");
                tokio::time::sleep(self.timing.election_timeout).await;
            }
        }
    }

    async fn take(&self, step: Step) -> Result<(), MetadataError> {
        if matches!(step, Step::Add(_) | Step::Promote(_)) {
            self.group.acks.invite();
        }
        let change = match step {
            Step::Complete => ChangeMembers::AddVoterIds(Default::default()),
            Step::Readdress(members) => ChangeMembers::SetNodes(members),
            Step::Add(members) => ChangeMembers::AddNodes(members),
            Step::Promote(ids) => ChangeMembers::AddVoterIds(ids),
            Step::RemoveVoters(ids) => ChangeMembers::RemoveVoters(ids),
            Step::RemoveLearners(ids) => ChangeMembers::RemoveNodes(ids),
        };
        self.group.change(change).await
    }
}
