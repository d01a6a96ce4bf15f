//! The times in which a tenant was suspended. Nothing of it grows older then.

use millrace_types::Timestamp;
use serde::{Deserialize, Serialize};

/// Number of suspensions that are told apart. The two oldest then count as one, so data stays longer, never shorter.
const SUSPENSIONS_MAX: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Suspensions {
    /// When the current one began, if that is known.
    since: Option<Timestamp>,
    /// The beginnings and ends of earlier ones, the newest last.
    ended: Vec<(Timestamp, Timestamp)>,
}

impl Suspensions {
    pub(crate) fn note(&mut self, is_suspended: bool, at: Timestamp) {
        if is_suspended {
            self.since = Some(at);
            return;
        }
        self.ended.push((self.since.take().unwrap_or_default().min(at), at));
        if self.ended.len() > SUSPENSIONS_MAX {
            self.ended[1].0 = self.ended[0].0.min(self.ended[1].0);
            self.ended.remove(0);
        }
    }

    /// Returns the beginning and the end of the latest suspension that is over.
    pub fn last_ended(&self) -> Option<(Timestamp, Timestamp)> {
        self.ended.last().copied()
    }

    /// Returns the newest time since which a tenant that is active now has been so for `age_ms`.
    pub(crate) fn active_since(&self, now: Timestamp, age_ms: u64) -> Option<Timestamp> {
        let (mut until, mut left_ms) = (now, age_ms);
        for (began, ended) in self.ended.iter().rev() {
            let active_ms = until.since_ms(*ended);
            if active_ms >= left_ms {
                break;
            }
            (until, left_ms) = (until.min(*began), left_ms - active_ms);
        }
        until.0.checked_sub(left_ms).map(Timestamp)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// The model counts each millisecond in which the tenant is active.
        #[test]
        fn data_grows_older_only_while_its_tenant_is_active(
            spans in prop::collection::vec((1..20u64, 1..20u64), 0..24), active_ms in 0..20u64, age_ms in 1..200u64,
        ) {
            let (mut suspensions, mut is_active) = (Suspensions::default(), Vec::new());
            for (active_ms, suspended_ms) in &spans {
                is_active.extend((0..*active_ms).map(|_| true));
                suspensions.note(true, Timestamp(is_active.len() as u64));
                is_active.extend((0..*suspended_ms).map(|_| false));
                suspensions.note(false, Timestamp(is_active.len() as u64));
            }
            is_active.extend((0..active_ms).map(|_| true));
            let age_of = |at: usize| is_active[at..].iter().filter(|active| **active).count() as u64;
            let expected = (0..is_active.len()).rfind(|at| age_of(*at) >= age_ms).map(|at| Timestamp(at as u64));
            let found = suspensions.active_since(Timestamp(is_active.len() as u64), age_ms);
            prop_assert!(found == expected || (spans.len() > SUSPENSIONS_MAX && found < expected), "{found:?}, not {expected:?}");
        }
    }
}
