//! Seeded input for `poison`, and what a job has to make of it if no operator gets the records on which it fails.

use std::collections::{BTreeMap, BTreeSet};

use rand::RngExt;
use rand::rngs::StdRng;

pub const PLACES: [&str; 4] = ["parse", "total", "format", "window"];
pub const WAYS: [&str; 4] = ["error", "trap", "memory", "loop"];

/// Timers from this time on fire only at the end of the input.
pub const DISTANT: i64 = 1_000_000_000;

#[derive(Default)]
pub struct Model {
    now: i64,
    passed: Vec<String>,
    sums: BTreeMap<(String, i64), i64>,
    pub totals: BTreeMap<String, i64>,
    pub timers: BTreeSet<(String, i64)>,
    /// Uids and lines.
    pub failed: Vec<(String, String)>,
}

impl Model {
    /// Returns the next line of input. `fault` is empty, or a place and a way.
    pub fn line(&mut self, random: &mut StdRng, fault: &str) -> String {
        self.now += random.random_range(1..4);
        // A key that only a bad record has must leave no trace.
        let is_stranger = !fault.is_empty() && random.random_bool(0.3);
        let user = format!("user {}", if is_stranger { self.now + 10 } else { random.random_range(0..10) });
        let amount = random.random_range(1..1_000);
        let timer = self.now + if random.random_bool(0.2) { DISTANT } else { 100 };
        let line = format!("{},{user},{amount},{timer},{fault}", self.now);
        let place = fault.split('!').next().unwrap_or_default();
        if !fault.is_empty() {
            self.failed.push((place.to_owned(), line.clone()));
        }
        if !matches!(place, "parse" | "window") {
            *self.sums.entry((user.clone(), self.now / 1_000 * 1_000)).or_default() += amount;
        }
        if !matches!(place, "parse" | "total") {
            *self.totals.entry(user.clone()).or_default() += amount;
            self.timers.insert((user, timer));
            self.passed.extend((place != "format").then(|| line.clone()));
        }
        line
    }

    /// Returns the number of input lines that are in the output.
    pub fn passed(&self) -> usize {
        self.passed.len()
    }

    /// Returns the output at the end of the input.
    pub fn output(&self) -> Vec<String> {
        let timers = self.timers.iter().map(|(user, at)| format!("timer,{user},{at}"));
        let sums = self.sums.iter().map(|((user, start), sum)| format!("window,{user},{start},{sum}"));
        self.passed.iter().cloned().chain(timers).chain(sums).collect()
    }
}
