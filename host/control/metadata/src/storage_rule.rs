//! Decides when a leader that cannot reach the storage hands over. Pure: the caller supplies the time and the facts.
//!
//! Invariants:
//! - A leader hands over only after its probes have failed for [`FAILURE_DURATION_MIN`].
//! - The successor's probes have succeeded for just as long. So an outage of the storage itself causes no handover, even
//!   though the members notice its start and its end at different times.
//! - Handovers are [`HANDOVER_INTERVAL_MIN`] apart, whoever leads: the members tell each other of the last one.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use crate::types::MemberId;

/// How long a leader's probes must have failed, and its successor's must have succeeded.
pub(crate) const FAILURE_DURATION_MIN: Duration = Duration::from_secs(20);

/// The least time between two handovers. Each one interrupts requests and checkpoints.
const HANDOVER_INTERVAL_MIN: Duration = Duration::from_secs(60);

/// How long a successful probe counts. If no other follows, the next probe probably hangs.
const SUCCESS_AGE_MAX: Duration = Duration::from_secs(15);

/// How long another member's report counts.
const REPORT_AGE_MAX: Duration = Duration::from_secs(10);

/// The current series of probes with the same outcome.
#[derive(Debug, Clone, Copy, Default)]
enum Probes {
    #[default]
    Unknown,
    Succeeding {
        since: Instant,
        newest: Instant,
    },
    Failing {
        since: Instant,
    },
}

/// A voter that could win an election, and what it has reported.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Successor {
    pub(crate) member: MemberId,
    /// Its [`StorageRule::healthy_for`].
    pub(crate) healthy_for: Option<Duration>,
    pub(crate) asked_at: Instant,
}

/// What one member knows of its own probes and of the group's handovers.
#[derive(Debug, Default)]
pub(crate) struct StorageRule {
    probes: Probes,
    last_handover: Option<Instant>,
}

impl StorageRule {
    pub(crate) fn note_probe(&mut self, now: Instant, has_succeeded: bool) {
        self.probes = match (self.probes, has_succeeded) {
            (Probes::Succeeding { since, .. }, true) => Probes::Succeeding { since, newest: now },
            (_, true) => Probes::Succeeding { since: now, newest: now },
            (Probes::Failing { since }, false) => Probes::Failing { since },
            (_, false) => Probes::Failing { since: now },
        };
    }

    /// Records a handover that another member has reported.
    pub(crate) fn note_handover(&mut self, at: Instant) {
        self.last_handover = self.last_handover.max(Some(at));
    }

    /// Returns for how long this member's probes have succeeded; `None` if they fail or their outcome is unknown.
    pub(crate) fn healthy_for(&self, now: Instant) -> Option<Duration> {
        match self.probes {
            Probes::Succeeding { since, newest } if now - newest <= SUCCESS_AGE_MAX => Some(now - since),
            _ => None,
        }
    }

    /// Returns the time since the last handover that this member knows of.
    pub(crate) fn handover_age(&self, now: Instant) -> Option<Duration> {
        self.last_handover.map(|at| now - at)
    }

    /// Returns the members among which this leader has to choose its successor now; none if it keeps leading. A handover
    /// counts from this moment, even if it then fails.
    pub(crate) fn decide(&mut self, now: Instant, successors: &[Successor]) -> BTreeSet<MemberId> {
        let has_failed_long = matches!(self.probes, Probes::Failing { since } if now - since >= FAILURE_DURATION_MIN);
        let is_too_soon = self.handover_age(now).is_some_and(|age| age < HANDOVER_INTERVAL_MIN);
        if !has_failed_long || is_too_soon {
            return BTreeSet::new();
        }

        let is_fit = |successor: &&Successor| {
            let is_fresh = now - successor.asked_at <= REPORT_AGE_MAX;
            is_fresh && successor.healthy_for.is_some_and(|duration| duration >= FAILURE_DURATION_MIN)
        };
        let fit: BTreeSet<MemberId> = successors.iter().filter(is_fit).map(|successor| successor.member).collect();
        if !fit.is_empty() {
            self.last_handover = Some(now);
        }
        fit
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const PROBE_INTERVAL_S: u64 = 5;

    fn seconds(count: u64) -> Duration {
        Duration::from_secs(count)
    }

    /// Runs three members second by second, starting with member 0 as the leader. Each probes at its own offset, and
    /// `works(member, second)` gives the outcome. Returns the second, the old leader and the new one of each handover.
    fn handovers(duration_s: u64, works: impl Fn(u64, u64) -> bool) -> Vec<(u64, MemberId, MemberId)> {
        let start = Instant::now();
        let mut rules: [StorageRule; 3] = Default::default();
        let mut leader = 0;
        let mut found = Vec::new();
        for second in 0..duration_s {
            let now = start + seconds(second);
            let last_handover = rules.iter().filter_map(|rule| rule.handover_age(now)).min();
            let mut successors = Vec::new();
            for (member, rule) in (0..).zip(&mut rules) {
                if second % PROBE_INTERVAL_S == member {
                    rule.note_probe(now, works(member, second));
                }
                if let Some(age) = last_handover {
                    rule.note_handover(now - age);
                }
                if member != leader {
                    successors.push(Successor { member, healthy_for: rule.healthy_for(now), asked_at: now });
                }
            }

            if let Some(next) = rules[leader as usize].decide(now, &successors).first() {
                found.push((second, leader, *next));
                leader = *next;
            }
        }
        found
    }

    #[test]
    fn a_leader_hands_over_to_a_healthy_member_after_twenty_seconds_of_failures() {
        assert_eq!(handovers(300, |member, second| member == 2 || second < 100), [(120, 0, 2)]);
    }

    #[test]
    fn one_successful_probe_restarts_the_count() {
        assert_eq!(handovers(300, |member, second| member != 0 || second % 20 == 0), []);
    }

    #[test]
    fn an_outage_for_all_causes_no_handover_even_if_the_leader_recovers_last() {
        let ends_at = |member| if member == 0 { 215 } else { 200 };
        assert_eq!(handovers(300, |member, second| second < 50 || second >= ends_at(member)), []);
    }

    #[test]
    fn the_next_leader_waits_a_minute_and_may_hand_back() {
        let broken = |second| if second < 125 { 0 } else { 1 };
        let found = handovers(300, |member, second| second < 100 || member != broken(second));
        assert_eq!(found, [(120, 0, 1), (180, 1, 0)]);
    }

    #[test]
    fn old_or_missing_news_make_no_successor() {
        let start = Instant::now();
        let now = start + seconds(30);
        let mut follower = StorageRule::default();
        assert_eq!(follower.healthy_for(now), None, "it has not probed yet");
        follower.note_probe(start, true);
        assert_eq!(follower.healthy_for(now), None, "its second probe hangs");

        let mut leader = StorageRule::default();
        let fresh = Successor { member: 2, healthy_for: Some(seconds(30)), asked_at: now };
        assert!(leader.decide(now, &[fresh]).is_empty(), "the leader has not probed yet");
        leader.note_probe(start, false);
        assert!(leader.decide(now, &[Successor { asked_at: start, ..fresh }]).is_empty());
        assert_eq!(leader.decide(now, &[fresh]), BTreeSet::from([2]));
    }

    proptest! {
        /// Each member's storage works or fails at random, for a quarter of a minute at a time.
        #[test]
        fn flaky_storage_causes_only_rare_and_justified_handovers(periods in any::<[[bool; 32]; 3]>()) {
            const PERIOD_S: u64 = 15;
            let works = |member: u64, second: u64| periods[member as usize][(second / PERIOD_S) as usize];
            let found = handovers(32 * PERIOD_S, works);

            for pair in found.windows(2) {
                prop_assert!(seconds(pair[1].0 - pair[0].0) >= HANDOVER_INTERVAL_MIN);
            }
            for (at, old, new) in found {
                for second in at - FAILURE_DURATION_MIN.as_secs()..=at {
                    let prober = second % PROBE_INTERVAL_S;
                    prop_assert!(prober != old || !works(old, second));
                    prop_assert!(prober != new || works(new, second));
                }
            }
        }
    }
}
