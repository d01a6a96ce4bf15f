//! The announcements that the leader has heard lately.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::plan::{Layout, Seat};
use crate::acks::Acks;
use crate::options::MEMBERS_MAX;
use crate::types::{Announcement, MemberId, Members, Raft};

/// Maximum number of announcements that are kept.
const ANNOUNCEMENTS_MAX: usize = 2 * MEMBERS_MAX;

/// Who has announced itself, when, and with which list.
type Heard = BTreeMap<MemberId, (Instant, Members)>;

pub(crate) struct Roster {
    raft: Raft,
    acks: Arc<Acks>,
    /// A member that neither answers nor announces itself for this long is gone.
    silence: Duration,
    heard: Mutex<Heard>,
}

impl Roster {
    pub(crate) fn new(raft: Raft, acks: Arc<Acks>, silence: Duration) -> Arc<Self> {
        Arc::new(Self { raft, acks, silence, heard: Mutex::default() })
    }

    fn recent(&self) -> MutexGuard<'_, Heard> {
        let mut heard = self.heard.lock().unwrap_or_else(PoisonError::into_inner);
        heard.retain(|_, (at, _)| at.elapsed() < self.silence);
        heard
    }

    /// Notes an announcement. Returns whether this member leads, and the announcing one has its place in the group.
    pub(crate) fn hear(&self, announcement: Announcement) -> bool {
        let Announcement { member, peers, uptime_ms } = announcement;
        let has_address = peers.get(&member).is_some_and(|own| !own.rpc.is_empty());
        if member == 0 || !has_address || peers.len() > MEMBERS_MAX {
            return false;
        }
        let mut heard = self.recent();
        if heard.len() < ANNOUNCEMENTS_MAX || heard.contains_key(&member) {
            heard.insert(member, (Instant::now(), peers));
        }
        drop(heard);
        self.layout().is_some_and(|layout| layout.has_place(member, Duration::from_millis(uptime_ms)))
    }

    /// Returns the group as its leader sees it; `None` if this member does not lead.
    pub(super) fn layout(&self) -> Option<Layout> {
        let metrics = self.raft.metrics().borrow().clone();
        let replication = metrics.replication.as_ref().filter(|_| self.acks.has_lease())?;
        let changed_at = *metrics.membership_config.log_id();
        let membership = metrics.membership_config.membership();
        let seats = membership.nodes().map(|(id, addresses)| {
            let is_leader = *id == metrics.id;
            let seat = Seat {
                addresses: addresses.clone(),
                votes: membership.voter_ids().any(|voter| voter == *id),
                has_data: is_leader || replication.get(id).is_some_and(|has| has.is_some() && *has >= changed_at),
                silent_for: if is_leader { Some(Duration::ZERO) } else { self.acks.last(*id).map(|at| at.elapsed()) },
            };
            (*id, seat)
        });
        Some(Layout {
            seats: seats.collect(),
            lists: self.recent().iter().map(|(id, (_, list))| (*id, list.clone())).collect(),
            is_committed: metrics.last_applied >= changed_at,
            is_joint: membership.get_joint_config().len() > 1,
            silence: self.silence,
        })
    }
}
