//! Decides the leader's next change of the group.
//!
//! During a rolling restart the members have different lists, and nothing says which is the newer one. So the leader
//! goes by what runs: it adds each member that announces itself, and removes a silent member that some voter does not
//! list. A member that is removed by an outdated list is added again when it returns.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::options::MEMBERS_MAX;
use crate::types::{MemberAddresses, MemberId, Members};

/// A member, as the leader sees it.
#[derive(Debug, Clone)]
pub(super) struct Seat {
    pub(super) addresses: MemberAddresses,
    pub(super) votes: bool,
    /// Whether it has the log up to the newest change of the members.
    pub(super) has_data: bool,
    /// Age of the newest call that it has accepted from this leader.
    pub(super) silent_for: Option<Duration>,
}

impl Seat {
    fn answered_within(&self, time: Duration) -> bool {
        self.silent_for.is_some_and(|silent| silent <= time)
    }
}

/// The group, as the leader sees it.
#[derive(Debug, Clone)]
pub(super) struct Layout {
    pub(super) seats: BTreeMap<MemberId, Seat>,
    /// The lists of the processes that have announced themselves lately, members or not.
    pub(super) lists: BTreeMap<MemberId, Members>,
    /// Whether the newest change of the members is committed.
    pub(super) is_committed: bool,
    /// Whether both the old and the new voters still decide.
    pub(super) is_joint: bool,
    /// A member that is silent for this long is gone.
    pub(super) silence: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// Completes the change that an earlier leader began.
    Complete,
    Readdress(Members),
    /// Adds learners.
    Add(Members),
    Promote(BTreeSet<MemberId>),
    RemoveVoters(BTreeSet<MemberId>),
    RemoveLearners(BTreeSet<MemberId>),
}

impl Layout {
    pub(super) fn next_step(&self, led_for: Duration) -> Option<Step> {
        if !self.is_committed || self.is_joint {
            return self.is_committed.then_some(Step::Complete);
        }
        let announced = self.lists.iter().filter_map(|(id, list)| Some((*id, list.get(id)?.clone())));
        let (mut moved, new): (Members, Members) = announced.partition(|(id, _)| self.seats.contains_key(id));
        moved.retain(|id, addresses| self.seats.get(id).is_some_and(|seat| seat.addresses != *addresses));
        let new: Members = new.into_iter().take(MEMBERS_MAX.saturating_sub(self.seats.len())).collect();
        // A new leader has not heard of anybody yet.
        let is_gone = |id: MemberId, seat: &Seat| led_for >= self.silence && self.is_gone(id, seat);
        let gone_voters = self.those(|id, seat| seat.votes && is_gone(id, seat));
        let gone_learners = self.those(|id, seat| !seat.votes && is_gone(id, seat));
        let ready = self.those(|id, seat| {
            !seat.votes && seat.has_data && seat.answered_within(self.silence) && self.lists.contains_key(&id)
        });
        let steps = [
            (moved.is_empty(), Step::Readdress(moved)),
            (gone_voters.is_empty(), Step::RemoveVoters(gone_voters)),
            (gone_learners.is_empty(), Step::RemoveLearners(gone_learners)),
            (new.is_empty(), Step::Add(new)),
            (ready.is_empty(), Step::Promote(ready)),
        ];
        steps.into_iter().find_map(|(is_empty, step)| (!is_empty).then_some(step))
    }

    fn those(&self, is_meant: impl Fn(MemberId, &Seat) -> bool) -> BTreeSet<MemberId> {
        self.seats.iter().filter(|(id, seat)| is_meant(**id, seat)).map(|(id, _)| *id).collect()
    }

    fn is_gone(&self, id: MemberId, seat: &Seat) -> bool {
        let mut of_voters = self.lists.iter().filter(|(of, _)| self.seats.get(of).is_some_and(|seat| seat.votes));
        let is_unlisted = of_voters.any(|(_, list)| !list.contains_key(&id));
        is_unlisted && !seat.answered_within(self.silence) && !self.lists.contains_key(&id)
    }

    /// Returns whether the next member may be restarted, as far as this one is concerned: it votes, and the group no
    /// longer counts on a dead voter that its list lacks. Only answers since the start of its process count.
    pub(super) fn has_place(&self, member: MemberId, uptime: Duration) -> bool {
        let (Some(seat), Some(list)) = (self.seats.get(&member), self.lists.get(&member)) else { return false };
        let is_alive = |seat: &Seat| seat.answered_within(uptime.min(self.silence));
        let dead = self.those(|id, seat| seat.votes && !list.contains_key(&id) && !is_alive(seat));
        self.is_committed && !self.is_joint && seat.votes && seat.has_data && is_alive(seat) && dead.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SILENCE: Duration = Duration::from_secs(2);
    const LONG: Duration = Duration::from_secs(60);

    fn at(id: MemberId) -> MemberAddresses {
        MemberAddresses { rpc: format!("jm-{id}:1"), rest: format!("jm-{id}:2") }
    }

    /// Returns a group of voters. The running processes are given with the lengths of their lists.
    fn layout(voters: u64, running: &[(MemberId, u64)]) -> Layout {
        let list = |replicas: u64| (1..=replicas).map(|id| (id, at(id))).collect();
        let lists: BTreeMap<_, Members> = running.iter().map(|(id, replicas)| (*id, list(*replicas))).collect();
        let seat = |id| {
            let silent_for = Some(if lists.contains_key(&id) { Duration::ZERO } else { LONG });
            (id, Seat { addresses: at(id), votes: true, has_data: true, silent_for })
        };
        let seats = (1..=voters).map(seat).collect();
        Layout { seats, lists, is_committed: true, is_joint: false, silence: SILENCE }
    }

    #[test]
    fn a_dead_member_is_removed_only_if_a_voter_does_not_list_it() {
        assert_eq!(layout(5, &[(1, 5), (2, 5), (3, 5)]).next_step(LONG), None);
        let shrinking = layout(5, &[(1, 5), (2, 5), (3, 3)]);
        assert_eq!(shrinking.next_step(LONG), Some(Step::RemoveVoters([4, 5].into())));
        assert_eq!(shrinking.next_step(Duration::ZERO), None, "a new leader gives them time to answer");
        assert!(!shrinking.has_place(3, LONG) && shrinking.has_place(2, LONG));
        assert!(layout(3, &[(1, 5), (2, 5), (3, 3)]).has_place(3, LONG));
    }

    #[test]
    fn an_outdated_list_removes_no_member_that_runs() {
        let growing = layout(3, &[(1, 1), (2, 3), (3, 3)]);
        assert_eq!(growing.next_step(LONG), None);
        assert!(growing.has_place(1, LONG));
    }

    #[test]
    fn a_newcomer_votes_only_once_it_has_the_data() {
        let mut group = layout(1, &[(1, 1), (2, 2)]);
        assert_eq!(group.next_step(LONG), Some(Step::Add([(2, at(2))].into())));
        let blank = Seat { addresses: at(2), votes: false, has_data: false, silent_for: None };
        group.seats.insert(2, blank.clone());
        assert_eq!(group.next_step(LONG), None);
        group.seats.insert(2, Seat { has_data: true, silent_for: Some(Duration::ZERO), ..blank });
        assert_eq!(group.next_step(LONG), Some(Step::Promote([2].into())));
        assert!(!group.has_place(2, LONG));
    }

    #[test]
    fn answers_of_a_members_earlier_process_do_not_make_it_ready() {
        let mut group = layout(3, &[(1, 3), (2, 3), (3, 3)]);
        group.seats.entry(3).and_modify(|seat| seat.silent_for = Some(SILENCE / 2));
        assert!(!group.has_place(3, SILENCE / 4) && group.has_place(3, SILENCE));
    }

    #[test]
    fn one_change_is_completed_before_the_next() {
        let group = layout(1, &[(1, 1), (2, 2)]);
        assert_eq!(Layout { is_committed: false, ..group.clone() }.next_step(LONG), None);
        assert_eq!(Layout { is_joint: true, ..group }.next_step(LONG), Some(Step::Complete));
    }
}
