//! The records that wait in the windows of `sdk/core`.
//!
//! Calls into another language are expensive, so these windows store records and pass many at once to their function.
//! A bad record therefore fails a later call than its own, and has to be taken out of the state.

use std::any::Any;

use serde_json::value::RawValue;

use crate::data::{Data, fingerprint};

/// The folded state, and the records that wait, separated by commas.
type Contents = (Option<String>, String);

/// The fingerprint of [`Contents`].
pub(super) const CONTENTS: &str = "tuple<option<string>,string>";

/// The length of the waiting records at which a window folds them, in bytes.
const FOLDED_BYTES: usize = 4 * 1024;

/// Changes the contents of a window, and the count of its trigger if it has one. Returns whether it has contents left.
type Change<'a> = dyn FnMut(&mut Contents, Option<&mut i64>) -> bool + 'a;

/// Changes all windows of a key. The result is empty if none is left.
type Editor = fn(&[u8], &mut Change<'_>) -> Option<Vec<u8>>;

/// The format of the state of one kind of window.
#[derive(Clone, Copy)]
pub struct WindowContents(Editor);

fn single(value: &[u8], change: &mut Change<'_>) -> Option<Vec<u8>> {
    let mut contents = Contents::from_bytes(value).ok()?;
    Some(if change(&mut contents, None) { contents.to_bytes() } else { Vec::new() })
}

fn panes(value: &[u8], change: &mut Change<'_>) -> Option<Vec<u8>> {
    let (fired_end, mut panes) = <(i64, Vec<(i64, Option<Contents>)>)>::from_bytes(value).ok()?;
    panes.retain_mut(|(_, contents)| contents.as_mut().is_none_or(|contents| change(contents, None)));
    Some(if panes.is_empty() { Vec::new() } else { (fired_end, panes).to_bytes() })
}

/// Returns the format of windows `W` whose trigger has the state `S`.
fn entries<W: Data, S: Data>(window: &str) -> (String, Editor) {
    let editor: Editor = |value, change| {
        let mut entries = Vec::<(W, Option<Contents>, S, Vec<(bool, i64)>)>::from_bytes(value).ok()?;
        for (_, contents, state, timers) in &mut entries {
            // The state of the other triggers is the time of one of their timers.
            let number = (state as &mut dyn Any).downcast_mut::<Option<i64>>().and_then(Option::as_mut);
            let count = number.filter(|number| timers.iter().all(|(_, at)| at != *number));
            contents.take_if(|contents| !change(contents, count));
        }
        Some(entries.to_bytes())
    };
    (format!("list(window-entry<{window}<>,{CONTENTS},{}>)", fingerprint::<S>()), editor)
}

impl WindowContents {
    pub fn of(fingerprint: &str) -> Option<Self> {
        let value = fingerprint.strip_prefix("value<string,")?.strip_suffix('>')?;
        let formats: [(String, Editor); 6] = [
            (CONTENTS.to_owned(), single),
            (format!("panes<{CONTENTS}>"), panes),
            entries::<(i64, i64), ()>("time-window"),
            entries::<(i64, i64), Option<i64>>("time-window"),
            entries::<(), ()>("global-window"),
            entries::<(), Option<i64>>("global-window"),
        ];
        formats.into_iter().find(|(known, _)| known == value).map(|(_, editor)| Self(editor))
    }

    /// Keeps those waiting records of a key for which `keeps` returns true. Returns the new value, which is empty if
    /// nothing is left, or `None` if the value is malformed. With `recounts`, a trigger that counts forgets the others.
    pub fn retain(self, value: &[u8], recounts: bool, mut keeps: impl FnMut(&str) -> bool) -> Option<Vec<u8>> {
        let mut is_malformed = false;
        let changed = self.0(value, &mut |(folded, waiting), count| {
            let list = format!("[{waiting}]");
            let records = serde_json::from_str::<Vec<&RawValue>>(&list);
            is_malformed |= records.is_err();
            let kept: Vec<&str> = records.iter().flatten().map(|json| json.get()).filter(|json| keeps(json)).collect();
            if let Some(count) = count.filter(|_| recounts) {
                *count = (*count - (records.iter().flatten().count() - kept.len()) as i64).max(0);
            }
            *waiting = kept.join(",");
            folded.is_some() || !waiting.is_empty()
        });
        changed.filter(|_| !is_malformed)
    }
}

/// Returns the payload of a record with so much white space that its window folds at once, however few records wait.
pub fn padded_to_fold(record: &str) -> Vec<u8> {
    (record.to_owned() + &" ".repeat(FOLDED_BYTES)).to_bytes()
}
