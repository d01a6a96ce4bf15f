//! Seeded input for `tests/fixtures/poison/windows.js`, and the rows of its windows, computed naively.

use std::collections::BTreeMap;

use rand::RngExt;
use rand::rngs::StdRng;
use serde_json::json;

/// More records than a window folds at once, than a call of its function takes, and than a batch has.
const LARGE_WINDOW: usize = 2_500;

#[derive(Debug, Clone, Copy)]
pub struct Record {
    pub id: usize,
    key: char,
    at: i64,
    /// `None` in a bad record.
    pub cents: Option<i64>,
}

impl Record {
    pub fn json(&self) -> String {
        let cents = self.cents.map_or(json!("n/a"), |cents| json!(cents));
        json!({ "id": self.id, "key": self.key, "at": self.at, "cents": cents }).to_string() + "\n"
    }
}

/// Returns records in the order of their times. Each key has a bad one at another position. With `has_bad_first`, that
/// is also the first of a key, and of a window whose predecessor is still open. Unless `is_full`, there is one such key, and no large window.
pub fn input(random: &mut StdRng, has_bad_first: bool, is_full: bool) -> Vec<Record> {
    let mut records = Vec::new();
    let mut add = |key, at, is_bad: bool, random: &mut StdRng| {
        records.push(Record { id: 0, key, at, cents: (!is_bad).then(|| random.random_range(1..1_000)) });
    };
    for (key, bad) in ('a'..='d').zip(usize::from(!has_bad_first)..).take(if is_full { 4 } else { 1 }) {
        let (mut at, other) = (0, random.random_range(5..20));
        for position in 0..20 {
            // The longer step keeps a session open only through the record in between.
            at += [1, 7, 25][random.random_range(0..3)];
            add(key, at, position == bad || (key == 'a' && position == other), random);
        }
    }
    (0..10).for_each(|_| add('z', 1_050, false, random));
    let size = if is_full { LARGE_WINDOW } else { 9 };
    let bad = if has_bad_first { 0 } else { random.random_range(1..size) };
    (0..size).for_each(|position| add('z', 1_150, position == bad, random));
    records.sort_by_key(|record| record.at);
    records.into_iter().enumerate().map(|(id, record)| Record { id, ..record }).collect()
}

/// Returns the windows of one key's records: their times as the job writes them, and their records.
fn windows(kind: &str, records: &[Record]) -> Vec<(String, Vec<Record>)> {
    let all = |records: &[Record]| ("all".to_owned(), records.to_vec());
    let of_length = |length: i64| {
        let window = |start: i64| {
            let within = records.iter().filter(|record| (start..start + length).contains(&record.at));
            (format!("{start}-{}", start + length), within.copied().collect::<Vec<_>>())
        };
        (-1..20).map(|number| window(number * 100)).filter(|(_, records)| !records.is_empty()).collect()
    };
    match kind {
        "tumbling" | "late" => of_length(100),
        "sliding" => of_length(200),
        "session" => {
            let sessions = records.chunk_by(|one, next| next.at <= one.at + 30);
            sessions.map(|it| (format!("{}-{}", it[0].at, it[it.len() - 1].at + 30), it.to_vec())).collect()
        }
        "count" => records.chunks_exact(4).map(all).collect(),
        "slidingCount" => (2..=records.len()).step_by(2).map(|end| all(&records[end.saturating_sub(4)..end])).collect(),
        "running" => (1..=records.len()).map(|end| all(&records[..end])).collect(),
        _ => vec![all(records)],
    }
}

/// Returns the sorted rows of a job that has got these records. A `reduce` passes a bad one on if it is alone.
pub fn rows(kind: &str, records: impl Iterator<Item = Record>) -> Vec<String> {
    let mut by_key = BTreeMap::<_, Vec<_>>::new();
    records.for_each(|record| by_key.entry(record.key).or_default().push(record));
    let mut rows = Vec::new();
    for (key, records) in by_key {
        for (times, records) in windows(kind, &records) {
            let sum = match records.iter().map(|record| record.cents).sum::<Option<i64>>() {
                Some(sum) => sum.to_string(),
                None if records.len() == 1 => "n/a".to_owned(),
                None => "of a window on which the function fails".to_owned(),
            };
            rows.push(format!("{key} {times} {sum}"));
        }
    }
    rows.sort();
    rows
}
