//! The task that publishes who leads.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::watch;

use crate::acks::Acks;
use crate::disk::Fault;
use crate::error::MetadataError;
use crate::leadership::{Leadership, Tenure};
use crate::promise::Promise;
use crate::types::{MemberAddresses, MemberId, Raft, Vote};

/// Longest interval between two leadership checks. Much shorter than any lease.
const LOOK_INTERVAL: Duration = Duration::from_millis(15);

/// Replaces [`LOOK_INTERVAL`] while the leader is the only voter. Its lease is long, and frequent checks would cost an idle
/// process a percent of a processor.
const LONE_LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// A snapshot of Raft's state.
struct View {
    vote: Vote,
    leads: bool,
    voters: Vec<BTreeSet<MemberId>>,
    leader_addresses: Option<MemberAddresses>,
    /// When the leader was last heard from.
    last_contact: Option<tokio::time::Instant>,
}

/// Publishes this member's view of who leads.
pub(crate) struct Follower {
    pub(crate) member: MemberId,
    pub(crate) raft: Raft,
    pub(crate) acks: Arc<Acks>,
    pub(crate) fault: Fault,
    /// Says how long a leader may be silent before it is considered gone.
    pub(crate) promise: Arc<Promise>,
}

impl Follower {
    /// Runs until Raft stops. Closing the metadata store ends this task first.
    pub(crate) async fn follow(self, published: watch::Sender<Leadership>) {
        let mut role = self.raft.server_metrics();
        loop {
            let as_of = Instant::now();
            let view = tokio::select! {
                view = view(self.member, &self.raft) => view,
                // Raft is blocked on its disk. Its last report is valid only until the lease expires.
                () = lease_end(&published) => {
                    publish(&published, Leadership::NoLeader);
                    continue;
                }
            };
            let Some(view) = view else { break };
            publish(&published, self.leadership_of(view, as_of));
            let is_alone = self.acks.is_alone();
            tokio::select! {
                () = tokio::time::sleep(if is_alone { LONE_LOOK_INTERVAL } else { LOOK_INTERVAL }) => {}
                () = self.acks.invited(), if is_alone => {}
                _ = role.changed(), if is_alone => {}
                _ = self.fault.wait(), if is_alone => {}
                () = lease_end(&published) => publish(&published, Leadership::NoLeader),
            }
        }
        self.acks.end();
        publish(&published, Leadership::NoLeader);
        // Raft only stops by itself if it cannot continue.
        self.fault.report(&MetadataError::Internal("Raft has stopped".to_owned()));
    }

    fn leadership_of(&self, view: View, as_of: Instant) -> Leadership {
        let View { vote, leads, voters, leader_addresses, last_contact } = view;
        if self.fault.cause().is_some() {
            return Leadership::NoLeader;
        }
        if leads {
            let tenure = Tenure { term: vote.leader_id().get_term(), member: self.member };
            let lease = self.acks.renew(vote, &voters, as_of);
            return lease.map_or(Leadership::NoLeader, |lease| Leadership::Leader { tenure, lease });
        }
        self.acks.end();
        let in_contact = last_contact.is_some_and(|at| at.elapsed() < self.promise.timeout());
        match (vote.is_committed().then(|| vote.leader_id().voted_for()).flatten(), leader_addresses) {
            (Some(leader), Some(addresses)) if leader != self.member && in_contact => {
                Leadership::Follower { leader, addresses }
            }
            _ => Leadership::NoLeader,
        }
    }
}

/// Returns Raft's state; `None` if Raft has stopped.
async fn view(member: MemberId, raft: &Raft) -> Option<View> {
    let view = raft.with_raft_state(move |state| {
        let vote = *state.vote_ref();
        let membership = state.membership_state.effective().membership();
        let leader = vote.is_committed().then(|| vote.leader_id().voted_for()).flatten();
        View {
            vote,
            leads: leader == Some(member) && state.server_state.is_leader(),
            voters: membership.get_joint_config().clone(),
            leader_addresses: leader.and_then(|leader| membership.get_node(&leader).cloned()),
            last_contact: state.vote_last_modified(),
        }
    });
    view.await.ok()
}

fn publish(published: &watch::Sender<Leadership>, next: Leadership) {
    published.send_if_modified(|current| {
        let changed = *current != next;
        if changed {
            tracing::info!(leadership = ?next, "the leadership of the metadata store has changed");
            *current = next;
        }
        changed
    });
}

/// Waits until the published lease expires. Never returns if there is no lease.
async fn lease_end(published: &watch::Sender<Leadership>) {
    loop {
        let lease = match &*published.borrow() {
            Leadership::Leader { lease, .. } => Some(lease.clone()),
            _ => None,
        };
        match lease.map(|lease| lease.valid_until()) {
            None => std::future::pending().await,
            Some(None) => return,
            Some(Some(until)) => tokio::time::sleep_until(until.into()).await,
        }
    }
}
