//! The state of one key, and the largest keys.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::time::{Duration, Instant};

use millrace_inspect::tags::canonical;
use millrace_inspect::{Layout, ShownEntry};
use millrace_rest_api::{JsonText, KeySize, StateReport};
use serde_json::value::RawValue;

use super::operator::{StoredOperator, timer_json};
use crate::error::DispatcherError;

/// Maximum size of a key's states in a report, of its timers, and of the listed keys, in bytes.
const REPORT_BYTES_MAX: usize = 8 * 1024 * 1024;

const KEYS_MAX: usize = 1_000;

/// How long the search for the largest keys may take.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(30);

fn json(text: String) -> Result<JsonText, DispatcherError> {
    RawValue::from_string(text)
        .map(JsonText)
        .map_err(|error| DispatcherError::Internal(format!("state is shown as invalid JSON: {error}")))
}

#[derive(Default)]
struct KeyState {
    entries: BTreeMap<String, Vec<String>>,
    timers: Vec<String>,
    is_whole: bool,
}

fn read_key(operator: &StoredOperator, key: &[u8]) -> Result<KeyState, DispatcherError> {
    let mut found = KeyState::default();
    let add = |items: &mut Vec<String>, bytes: &mut usize, item: String| {
        *bytes += item.len();
        items.extend((*bytes <= REPORT_BYTES_MAX).then_some(item));
        *bytes <= REPORT_BYTES_MAX
    };
    let [mut entry_bytes, mut timer_bytes] = [0; 2];
    found.is_whole = operator.each_subtask(Some(key), |subtask| {
        let has_all_entries = subtask.entries(|stored| {
            let Some(ShownEntry { entry, value, .. }) = operator.show(&stored) else {
                return true;
            };
            let entry = entry.filter(|_| operator.type_of(stored.state).layout == Layout::Map);
            let item = entry.map(|entry| format!("[{entry},{value}]")).unwrap_or(value);
            add(found.entries.entry(stored.state.to_owned()).or_default(), &mut entry_bytes, item)
        })?;
        Ok(subtask.timers(|timer| timer.key != key || add(&mut found.timers, &mut timer_bytes, timer_json(timer)))?
            && has_all_entries)
    })?;
    Ok(found)
}

pub(super) fn of_key(operator: &StoredOperator, text: &str, report: &mut StateReport) -> Result<(), DispatcherError> {
    let meanings = operator.key.parse(text, |key| canonical(key).ok());
    let mut chosen = None;
    for key in &meanings {
        let found = read_key(operator, key)?;
        if !found.entries.is_empty() || !found.timers.is_empty() {
            chosen = Some((key, found));
            break;
        }
        chosen.get_or_insert((key, found));
    }
    let (key, found) = chosen.ok_or_else(|| {
        DispatcherError::Invalid(format!(
            "{text:.200} does not fit the type of the operator's keys: omit the key to list existing keys"
        ))
    })?;
    let states = found.entries.into_iter().filter(|(_, items)| !items.is_empty()).map(|(name, items)| {
        let is_single = operator.type_of(&name).layout == Layout::Value && items.len() == 1;
        Ok((name, json(if is_single { items.concat() } else { format!("[{}]", items.join(",")) })?))
    });
    report.states = Some(states.collect::<Result<_, DispatcherError>>()?);
    report.timers = Some(found.timers.into_iter().map(json).collect::<Result<_, _>>()?);
    report.key = Some(json(operator.key.show(key))?);
    report.truncated = !found.is_whole;
    Ok(())
}

#[derive(Default, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Size {
    bytes: u64,
    entries: u64,
    key: Vec<u8>,
}

pub(super) fn largest_keys(
    operator: &StoredOperator,
    keys_max: usize,
    report: &mut StateReport,
) -> Result<(), DispatcherError> {
    let began = Instant::now();
    let mut largest = BinaryHeap::new();
    let mut listed_bytes = 0;
    let mut count = 0;
    let mut rank = |size: Size| {
        if size.entries > 0 {
            count += 1;
            listed_bytes += size.key.len();
            largest.push(Reverse(size));
        }
        while largest.len() > keys_max.min(KEYS_MAX) || listed_bytes > REPORT_BYTES_MAX {
            listed_bytes -= largest.pop().map_or(0, |least| least.0.key.len());
        }
    };
    let mut current = Size::default();
    report.truncated = !operator.each_subtask(None, |subtask| {
        subtask.entries(|stored| {
            if stored.key != current.key {
                rank(std::mem::replace(&mut current, Size { key: stored.key.to_vec(), ..Size::default() }));
            }
            if !operator.has_expired(&stored) {
                current.entries += 1;
                current.bytes += (stored.key.len() + stored.sub_key.len() + stored.value.len()) as u64;
            }
            began.elapsed() < SEARCH_TIME_MAX
        })
    })?;
    rank(current);
    let keys = report.keys.insert(Vec::new());
    let mut shown_bytes = 0;
    for Reverse(Size { bytes, entries, key }) in largest.into_sorted_vec() {
        // With the names of fields and variants, a key can be far longer than it is stored.
        let key = operator.key.show(&key);
        shown_bytes += key.len();
        if shown_bytes > REPORT_BYTES_MAX {
            report.truncated = true;
            break;
        }
        keys.push(KeySize { key: json(key)?, bytes, entries });
    }
    report.key_count = Some(count);
    Ok(())
}
