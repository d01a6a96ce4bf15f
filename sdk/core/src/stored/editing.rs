//! Shows the host the records that wait in windows, and changes them for its search for a bad one, or for an upgrade.

use millrace::batch::{BatchReader, BatchWriter, NO_TIMESTAMP};
use millrace::{Data, Error, Result};
use serde_json::Value;

use super::windows::{Form, Window, Windows};
use crate::functions::keep::{Kept, Shape, shown};
use crate::json::{self, Json, Raw};
use crate::layer::Function;
use crate::plan::Fires;

/// Precedes a waiting record that other code has made. As white space, it needs no other stored form.
const INHERITED: &str = "\r\t";

/// Returns the waiting records, each with its mark.
fn records_of(window: &Window<Kept>) -> Result<Vec<Json>> {
    let list = format!("[{}]", window.contents.as_ref().map_or("", |(_, records)| records));
    let with_mark = |record: Raw<'_>| {
        let is_inherited = list[..record.get().as_ptr().addr() - list.as_ptr().addr()].ends_with(INHERITED);
        [if is_inherited { INHERITED } else { "" }, record.get()].concat()
    };
    Ok(json::read::<Vec<Raw<'_>>>(&list)?.into_iter().map(with_mark).collect())
}

/// Sets the records that wait in a window.
fn set_records(window: &mut Window<Kept>, records: &[Json]) {
    let folded = window.contents.take().and_then(|(folded, _)| folded);
    window.contents = (folded.is_some() || !records.is_empty()).then(|| (folded, records.join(",")));
}

fn rows(fingerprint: &str, value: &[u8], of: impl Fn(&Window<Kept>) -> Result<Vec<Json>>) -> Result<Vec<u8>> {
    let mut batch = BatchWriter::new(false, false);
    for window in Windows::read(fingerprint, value)?.iter().flat_map(|windows| &windows.all) {
        of(window)?.iter().for_each(|record| batch.row(NO_TIMESTAMP, &[], &record.trim_start().to_owned().to_bytes()));
    }
    Ok(batch.finish().to_vec())
}

fn read(fingerprint: &str, value: &[u8]) -> Result<Windows<Kept>> {
    Windows::read(fingerprint, value)?.ok_or_else(|| Error::msg("this state holds no buffered records"))
}

pub fn waiting_records(fingerprint: &str, value: &[u8]) -> Result<Vec<u8>> {
    rows(fingerprint, value, records_of)
}

pub fn accumulators(fingerprint: &str, value: &[u8]) -> Result<Vec<u8>> {
    rows(fingerprint, value, |window| Ok(window.contents.iter().filter_map(|(folded, _)| folded.clone()).collect()))
}

pub fn keep_records(fingerprint: &str, value: &[u8], kept: &[u8]) -> Result<Vec<u8>> {
    let (mut windows, mut kept) = (read(fingerprint, value)?, kept.iter());
    for window in &mut windows.all {
        let mut records = records_of(window)?;
        records.retain(|_| kept.next() == Some(&1));
        set_records(window, &records);
    }
    Ok(windows.into_bytes())
}

pub fn replace_records(fingerprint: &str, value: &[u8], batch: &[u8]) -> Result<Vec<u8>> {
    let records: Vec<Json> =
        BatchReader::new(batch)?.rows().map(|row| Json::from_bytes(row.payload)).collect::<Result<_, _>>()?;
    let mut windows = read(fingerprint, value)?;
    for window in &mut windows.all {
        window.contents = None;
        set_records(window, &records);
    }
    Ok(windows.into_bytes())
}

fn is_equal(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) => one.as_f64() == other.as_f64(),
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| is_equal(one, other))
        }
        (Value::Object(one), Value::Object(other)) => {
            one.iter().all(|(name, one)| other.get(name).is_some_and(|other| is_equal(one, other)))
        }
        _ => one == other,
    }
}

/// Returns whether a `reduce` has made its only record the state without looking at it. That record has to go on waiting,
/// since it may yet be bad. A number that comes back as it was is rather the sum of one.
fn is_unseen(records: &str, state: &str) -> bool {
    match (serde_json::from_str::<Value>(records), serde_json::from_str(state)) {
        (Ok(record), Ok(state)) => {
            let is_record = |state: &Value| is_equal(&record, state) && is_equal(state, &record);
            // Java keeps its accumulator in a list.
            (is_record(&state) && !record.is_number())
                || matches!(state.as_array().map(Vec::as_slice), Some([only]) if is_record(only))
        }
        _ => false,
    }
}

pub(super) fn fold_waiting(fingerprint: &str, entries: &BatchReader<'_>, fold: &Function) -> Result<Vec<u8>> {
    let mut changed = BatchWriter::new(false, true);
    for entry in entries.rows() {
        let Some(mut windows) = Windows::<Kept>::read(fingerprint, entry.payload)? else { break };
        let mut has_changed = false;
        for kept in windows.all.iter_mut().filter_map(|window| window.contents.as_mut()).filter(|it| !it.1.is_empty()) {
            match fold.call(&shown(kept)) {
                Ok(state) if kept.0.is_none() && is_unseen(&kept.1, &state) => {}
                Ok(state) => (*kept, has_changed) = ((Some(state), Json::new()), true),
                Err(_) => changed.row(NO_TIMESTAMP, entry.key, &[]),
            }
        }
        if has_changed {
            changed.row(NO_TIMESTAMP, entry.key, &windows.into_bytes());
        }
    }
    Ok(changed.finish().to_vec())
}

pub fn mark_inherited(fingerprint: &str, entries: &[u8]) -> Result<Vec<u8>> {
    let mut changed = BatchWriter::new(false, true);
    for entry in BatchReader::new(entries)?.rows() {
        let Some(mut windows) = Windows::<Kept>::read(fingerprint, entry.payload)? else { break };
        for window in &mut windows.all {
            let records: Vec<_> =
                records_of(window)?.iter().map(|record| [INHERITED, record.trim_start()].concat()).collect();
            set_records(window, &records);
        }
        let value = windows.into_bytes();
        if value != entry.payload && !value.is_empty() {
            changed.row(NO_TIMESTAMP, entry.key, &value);
        }
    }
    Ok(changed.finish().to_vec())
}

/// Returns why a window would not be as if a record had never come. `later` is the number of records after it.
fn mark_left(form: Form, shape: Shape, window: &Window<Kept>, later: usize, is_alone: bool) -> Option<&'static str> {
    const FIRED: &str = "a window has already fired with this record";
    let (start, end) = window.bounds.unwrap_or((i64::MIN, i64::MAX));
    match (form, shape.fires) {
        (Form::Single, _) => None,
        (Form::Panes { fired_end }, _) => (start < fired_end).then_some(FIRED),
        _ if shape.overlaps => Some("the record is in several windows"),
        _ if shape.merges && (!is_alone || shape.fires.is_some()) => {
            Some("the record has affected the bounds of a session window")
        }
        (_, None) => window.timers.iter().all(|(_, at)| *at != end - 1).then_some(FIRED),
        (_, Some(Fires::Count(_))) => (window.number.unwrap_or(0) <= later as i64).then_some(FIRED),
        (_, Some(_)) => Some("a trigger has already processed the record"),
    }
}

pub(super) fn remove_record(fingerprint: &str, value: &[u8], mut index: usize, shape: Shape) -> Result<Vec<u8>> {
    let mut windows = read(fingerprint, value)?;
    for at in 0..windows.all.len() {
        let window = &mut windows.all[at];
        let mut records = records_of(window)?;
        if index >= records.len() {
            index -= records.len();
            continue;
        }
        if records.remove(index).starts_with(INHERITED) {
            return Err(Error::msg(
                "an earlier version of the job stored the record, and the new code may just be unable to read its \
                 old format",
            ));
        }
        set_records(window, &records);
        let is_alone = window.contents.is_none();
        if let Some(why) = mark_left(windows.form, shape, window, records.len() - index, is_alone) {
            return Err(Error::msg(why));
        }
        window.number = window.number.map(|count| count - 1).filter(|count| *count > 0);
        if is_alone && shape.merges {
            windows.all.remove(at);
        }
        return Ok(windows.into_bytes());
    }
    Err(Error::msg("the state has no such buffered record"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_record_is_unseen_if_it_comes_back_in_any_spelling() {
        for (records, state, expected) in [
            (r#"{"b": 1.0, "a": "x"}"#, r#"{"a":"x","b":1}"#, true),
            (r#"{"a":1}"#, r#"[{"a":1}]"#, true),
            (r#"{"a":1}"#, r#"{"a":1,"count":1}"#, false),
            (r#"{"a":1},{"a":0}"#, r#"{"a":1}"#, false),
            ("5", "5", false),
        ] {
            assert_eq!(super::is_unseen(records, state), expected, "{records} and {state}");
        }
    }
}
