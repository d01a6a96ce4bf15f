//! What a member knows of its own health and that of the others: their storage, links and clocks.
//!
//! Nothing here is stored or replicated. `health_checks.rs` replaces the others' reports in every round.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

use crate::storage_rule::{StorageRule, Successor};
use crate::types::MemberId;

/// Longest description of a storage problem, in bytes. Every report carries it.
const PROBLEM_BYTES_MAX: usize = 1_024;

/// What a member tells the others about itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HealthReport {
    /// Why its newest probe of the storage has failed.
    pub(crate) storage_problem: Option<String>,
    /// [`StorageRule::healthy_for`].
    pub(crate) healthy_for_ms: Option<u64>,
    /// [`StorageRule::handover_age`].
    pub(crate) handover_age_ms: Option<u64>,
    /// The members that did not answer its last round.
    pub(crate) unreachable_members: Vec<MemberId>,
    /// Its wall clock, in milliseconds since 1970.
    pub(crate) clock_ms: i64,
}

/// A report as this member has received it.
#[derive(Debug, Clone)]
pub(crate) struct Heard {
    pub(crate) report: HealthReport,
    pub(crate) asked_at: Instant,
    /// The sender's clock minus this member's.
    pub(crate) clock_offset_ms: i64,
}

impl Heard {
    /// `clock_ms` is this member's wall clock at `asked_at`. The sender is assumed to have read its own clock halfway
    /// through the round trip.
    pub(crate) fn new(report: HealthReport, asked_at: Instant, clock_ms: i64, round_trip: Duration) -> Self {
        let halfway_ms = clock_ms.saturating_add_unsigned(millis(round_trip / 2));
        Self { clock_offset_ms: report.clock_ms.saturating_sub(halfway_ms), report, asked_at }
    }
}

/// The answers to one round, by member; `None` for a member that gave none.
pub(crate) type Round = BTreeMap<MemberId, Option<Heard>>;

#[derive(Debug)]
pub(crate) struct Health {
    member: MemberId,
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    storage_problem: Option<String>,
    rule: StorageRule,
    round: Round,
}

impl Health {
    pub(crate) fn new(member: MemberId) -> Self {
        Self { member, inner: Mutex::default() }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn note_probe(&self, now: Instant, mut problem: Option<String>) {
        if let Some(text) = &mut problem {
            text.truncate(text.floor_char_boundary(PROBLEM_BYTES_MAX));
        }
        let mut inner = self.lock();
        inner.rule.note_probe(now, problem.is_none());
        inner.storage_problem = problem;
    }

    pub(crate) fn note_round(&self, round: Round) {
        let mut inner = self.lock();
        for heard in round.values().flatten() {
            // Counted back from the question, not the answer. Otherwise the handover would look more recent each time
            // that a member passes it on.
            let age = heard.report.handover_age_ms.map(Duration::from_millis);
            if let Some(at) = age.and_then(|age| heard.asked_at.checked_sub(age)) {
                inner.rule.note_handover(at);
            }
        }
        inner.round = round;
    }

    pub(crate) fn own_report(&self) -> HealthReport {
        let inner = self.lock();
        let now = Instant::now();
        let silent = inner.round.iter().filter(|(_, heard)| heard.is_none());
        HealthReport {
            storage_problem: inner.storage_problem.clone(),
            healthy_for_ms: inner.rule.healthy_for(now).map(millis),
            handover_age_ms: inner.rule.handover_age(now).map(millis),
            unreachable_members: silent.map(|(member, _)| *member).collect(),
            clock_ms: clock_ms(),
        }
    }

    /// Returns the current report of any member, including this one; `None` if it did not answer the last round.
    pub(crate) fn of(&self, member: MemberId) -> Option<Heard> {
        if member == self.member {
            return Some(Heard { report: self.own_report(), asked_at: Instant::now(), clock_offset_ms: 0 });
        }
        self.lock().round.get(&member).cloned().flatten()
    }

    /// Returns whether a member's newest probe is known to have failed.
    pub(crate) fn lacks_storage(&self, member: MemberId) -> bool {
        self.of(member).is_some_and(|heard| heard.report.storage_problem.is_some())
    }

    /// [`StorageRule::decide`].
    pub(crate) fn decide(&self, successors: &[Successor]) -> BTreeSet<MemberId> {
        self.lock().rule.decide(Instant::now(), successors)
    }
}

/// Returns the wall clock, in milliseconds since 1970.
#[allow(clippy::disallowed_methods, reason = "it is compared with the wall clocks of other members")]
pub(crate) fn clock_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_link_is_not_mistaken_for_clock_skew() {
        let offset_ms = |clock_ms| {
            let report = HealthReport { clock_ms, ..Health::new(2).own_report() };
            Heard::new(report, Instant::now(), 10_000, Duration::from_millis(400)).clock_offset_ms
        };
        assert_eq!([offset_ms(10_200), offset_ms(13_200), offset_ms(7_200)], [0, 3_000, -3_000]);
        assert_eq!(offset_ms(i64::MIN), i64::MIN);
    }

    #[test]
    fn a_long_problem_is_cut_between_characters() {
        let health = Health::new(1);
        health.note_probe(Instant::now(), Some("€".repeat(PROBLEM_BYTES_MAX)));
        assert_eq!(health.own_report().storage_problem, Some("€".repeat(PROBLEM_BYTES_MAX / 3)));
    }
}
