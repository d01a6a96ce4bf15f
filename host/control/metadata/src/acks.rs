//! Tracks when each member last accepted a call from this leader, and derives the leader's lease from that.
//!
//! A follower that accepts a leader's call votes for nobody else during the leader's [`Timing::election_timeout`]
//! (`promise.rs`), and the call was *sent* before that period began. So if a quorum has accepted calls sent at `t` or
//! later, no successor can be elected before `t` plus that time: it would need the vote of at least one of them. The
//! leader's own vote is guarded by [`Acks::admit_election`].
//!
//! openraft's `millis_since_quorum_ack` is unsuitable: it is relative to openraft's last report, whose age is unknown.
//! A paused process would wake up and trust an expired lease.
//!
//! [`Timing::election_timeout`]: crate::Timing::election_timeout

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::Notify;

use crate::disk::Fault;
use crate::leadership::Lease;
use crate::types::{MemberId, Vote};

/// Lease duration of a leader that is the only voter. No other member can be elected, however long the leader stalls.
/// The lease still expires, so that an unresponsive disk is noticed.
const ALONE: Duration = Duration::from_secs(30);

/// The followers' acknowledgements. All of them belong to one vote of the leader.
#[derive(Debug)]
pub(crate) struct Acks {
    member: MemberId,
    duration: Duration,
    fault: Fault,
    inner: Mutex<Inner>,
    invitation: Notify,
}

#[derive(Debug, Default)]
struct Inner {
    vote: Option<Vote>,
    /// Send time of the newest call that each member accepted.
    sent: BTreeMap<MemberId, Instant>,
    /// Number of vote requests that Raft is processing.
    elections: usize,
    /// Calls sent before this time do not count: this member may have voted for another one since.
    floor: Option<Instant>,
    lease: Option<Lease>,
    /// Whether other members are being added as voters. If so, the long lease [`ALONE`] no longer applies.
    invited: bool,
    /// Whether the lease was last renewed for [`ALONE`].
    is_alone: bool,
    /// The vote under which this member has given up leading. It gets a lease again only by winning another election.
    resigned: Option<Vote>,
}

impl Acks {
    pub(crate) fn new(member: MemberId, duration: Duration, fault: Fault) -> Self {
        Self { member, duration, fault, inner: Mutex::default(), invitation: Notify::new() }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that `member` accepted a call. The leader sent the call at `sent_at`, under `vote`.
    pub(crate) fn record(&self, vote: Vote, member: MemberId, sent_at: Instant) {
        let mut inner = self.lock();
        if inner.vote != Some(vote) {
            return;
        }
        let newest = inner.sent.entry(member).or_insert(sent_at);
        *newest = sent_at.max(*newest);
    }

    /// Returns the send time of the newest call that the member accepted.
    pub(crate) fn last(&self, member: MemberId) -> Option<Instant> {
        self.lock().sent.get(&member).copied()
    }

    /// Extends this member's lease. `vote` and `voters` describe its leadership at the time `as_of`. Returns the lease
    /// if a quorum supports it.
    pub(crate) fn renew(&self, vote: Vote, voters: &[BTreeSet<MemberId>], as_of: Instant) -> Option<Lease> {
        let mut inner = self.lock();
        if inner.vote != Some(vote) {
            inner.end();
            // Each tenure gets a new lease, so that an old lease never becomes valid again.
            inner.lease = Some(Lease::new(self.fault.clone()));
            inner.vote = Some(vote);
            inner.sent.clear();
        }
        if inner.resigned == Some(vote) || inner.elections > 0 || inner.floor.is_some_and(|floor| as_of <= floor) {
            inner.end();
            return None;
        }
        let floor = inner.floor;
        let times = |member: &MemberId| {
            let time = if *member == self.member { Some(as_of) } else { inner.sent.get(member).copied() };
            time.filter(|time| floor.is_none_or(|floor| *time > floor))
        };
        let is_alone = !inner.invited && voters.iter().all(|set| set.iter().eq([&self.member]));
        let duration = if is_alone { ALONE } else { self.duration };
        let until = quorum_time(voters, times).map(|time| time + duration);
        let until = until.filter(|until| Instant::now() < *until);
        inner.is_alone = is_alone;
        let lease = inner.lease.get_or_insert_with(|| Lease::new(self.fault.clone())).clone();
        lease.set(until);
        until.map(|_| lease)
    }

    /// Records that other members are about to become voters. They could replace this leader, so the lease is shortened
    /// to its normal duration.
    pub(crate) fn invite(&self) {
        let mut inner = self.lock();
        inner.invited = true;
        inner.is_alone = false;
        if let Some(lease) = &inner.lease {
            let latest = Instant::now() + self.duration;
            lease.set(lease.valid_until().map(|until| until.min(latest)));
        }
        self.invitation.notify_one();
    }

    /// Waits for a call of [`Self::invite`], after which the lease needs frequent renewals.
    pub(crate) async fn invited(&self) {
        self.invitation.notified().await;
    }

    /// Returns whether this member holds the long lease of a leader that is the only voter.
    pub(crate) fn is_alone(&self) -> bool {
        let inner = self.lock();
        inner.is_alone && inner.lease.as_ref().is_some_and(Lease::is_valid)
    }

    pub(crate) fn has_lease(&self) -> bool {
        self.lock().lease.as_ref().is_some_and(Lease::is_valid)
    }

    /// Ends the lease, and grants no other under this vote.
    pub(crate) fn resign(&self, vote: Vote) {
        let mut inner = self.lock();
        inner.resigned = Some(vote);
        inner.end();
    }

    pub(crate) fn has_resigned(&self, vote: Vote) -> bool {
        self.lock().resigned == Some(vote)
    }

    /// Ends the lease, since this member does not lead.
    pub(crate) fn end(&self) {
        self.lock().end();
    }

    /// Returns a guard that lets Raft process a vote request, or `None` while the lease is valid. Only calls sent after
    /// the guard is dropped can extend a lease again.
    pub(crate) fn admit_election(&self) -> Option<Election<'_>> {
        let mut inner = self.lock();
        if inner.lease.as_ref().is_some_and(Lease::is_valid) {
            return None;
        }
        inner.end();
        inner.elections += 1;
        Some(Election(self))
    }
}

impl Inner {
    fn end(&mut self) {
        if let Some(lease) = &self.lease {
            lease.set(None);
        }
    }
}

/// Held while Raft processes a vote request.
#[derive(Debug)]
pub(crate) struct Election<'a>(&'a Acks);

impl Drop for Election<'_> {
    fn drop(&mut self) {
        let mut inner = self.0.lock();
        inner.elections -= 1;
        inner.floor = Some(Instant::now());
    }
}

/// Returns the latest time `t` such that, in each set of voters, a majority has a `time` of `t` or later.
fn quorum_time(voters: &[BTreeSet<MemberId>], time: impl Fn(&MemberId) -> Option<Instant>) -> Option<Instant> {
    let of_set = |set: &BTreeSet<MemberId>| {
        let mut times: Vec<Instant> = set.iter().filter_map(&time).collect();
        times.sort_unstable_by(|a, b| b.cmp(a));
        times.get(set.len() / 2).copied()
    };
    // Without voters there is no group yet.
    voters.iter().map(of_set).min()?
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    const LEASE: Duration = Duration::from_millis(320);

    fn acks_of_leader() -> (Acks, Vote) {
        (Acks::new(1, LEASE, Fault::default()), Vote::new_committed(1, 1))
    }

    #[test]
    fn a_lone_leader_that_stands_still_for_a_while_goes_on_leading() {
        let (acks, vote) = acks_of_leader();
        let long_ago = Instant::now().checked_sub(10 * LEASE).unwrap();
        assert!(acks.renew(vote, &[BTreeSet::from([1])], long_ago).is_some());
        let among_others = acks.renew(vote, &[BTreeSet::from([1, 2])], Instant::now());
        assert!(among_others.is_none(), "the other one has not been heard of");
    }

    #[test]
    fn a_leader_that_has_resigned_needs_a_new_election_for_a_lease() {
        let (acks, vote) = acks_of_leader();
        let voters = [BTreeSet::from([1])];
        let lease = acks.renew(vote, &voters, Instant::now()).unwrap();
        acks.resign(vote);
        assert!(acks.renew(vote, &voters, Instant::now()).is_none());
        assert!(acks.renew(Vote::new_committed(3, 1), &voters, Instant::now()).is_some());
        assert!(!lease.is_valid());
    }

    #[test]
    fn a_leader_that_has_invited_others_is_not_alone() {
        let (acks, vote) = acks_of_leader();
        let lease = acks.renew(vote, &[BTreeSet::from([1])], Instant::now()).unwrap();
        assert!(lease.valid_until().unwrap() > Instant::now() + LEASE);
        assert!(acks.is_alone());
        assert!(acks.invited().now_or_never().is_none());
        acks.invite();
        assert!(lease.valid_until().unwrap() <= Instant::now() + LEASE);
        assert!(!acks.is_alone());
        assert!(acks.invited().now_or_never().is_some(), "the task that renews the lease is woken");
        let lease = acks.renew(vote, &[BTreeSet::from([1])], Instant::now()).unwrap();
        assert!(lease.valid_until().unwrap() <= Instant::now() + LEASE);
    }
}
