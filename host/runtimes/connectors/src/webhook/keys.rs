//! Derives the `Idempotency-Key` of each request, so that a replay repeats its keys and two bodies never share one.

use std::collections::BTreeMap;

use sha2::{Digest, Sha256};

/// Maximum number of distinct bodies that are counted between two barriers. After that, the counting starts again.
const BODIES_MAX: usize = 100_000;

/// The parts of a transaction's name that a restart changes: the attempt, and the number within it.
const ATTEMPT_PARTS: usize = 2;

#[derive(Default)]
pub struct Keys {
    /// Identifies the sink, its subtask, and the barrier that preceded the current requests.
    span: String,
    /// How many spans this attempt has begun.
    spans: u64,
    /// How often the counting has started again in this span.
    overflows: u64,
    occurrences: BTreeMap<u128, u32>,
}

impl Keys {
    pub fn next(&mut self, transaction: &str, body: &[u8]) -> String {
        let span = transaction.rsplitn(ATTEMPT_PARTS + 1, '-').last().unwrap_or(transaction);
        if span != self.span {
            *self = Self { span: span.to_owned(), spans: self.spans + 1, ..Self::default() };
        }
        if self.occurrences.len() >= BODIES_MAX {
            self.occurrences.clear();
            self.overflows += 1;
        }

        let body = digest(body);
        let occurrence = self.occurrences.entry(body).or_default();
        *occurrence += 1;
        format!("{:032x}", digest(format!("{span} {} {body} {occurrence}", self.overflows).as_bytes()))
    }

    /// Returns whether no barrier has followed a request yet, so that an earlier attempt may have used the last key.
    pub fn is_in_first_span(&self) -> bool {
        self.spans == 1
    }
}

fn digest(bytes: &[u8]) -> u128 {
    Sha256::digest(bytes).iter().take(size_of::<u128>()).fold(0, |digest, byte| digest << 8 | u128::from(*byte))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn keys_of(transaction: &str, bodies: &[&str]) -> Vec<String> {
        let mut keys = Keys::default();
        bodies.iter().map(|body| keys.next(transaction, body.as_bytes())).collect()
    }

    #[test]
    fn a_replay_repeats_its_keys_in_any_order() {
        let first = keys_of("aa-5-0-0-0", &["a", "b", "a"]);
        let replay = keys_of("aa-5-0-3-1", &["c", "a", "a", "b"]);
        assert_eq!(replay[1..], [0, 2, 1].map(|at| first[at].clone()));
    }

    #[test]
    fn other_bodies_occurrences_sinks_barriers_and_subtasks_have_other_keys() {
        let transactions = ["aa-5-0-0-0", "bb-5-0-0-0", "aa-6-0-0-0", "aa-5-1-0-0"];
        let keys: BTreeSet<_> = transactions.iter().flat_map(|name| keys_of(name, &["a", "a", "b"])).collect();
        assert_eq!(keys.len(), 12);
    }
}
