//! What the host has to know about components of release 0.3 and before, which lack `sdk/wit/diagnostics`.
//!
//! Those releases no longer change, so neither do their names, messages and formats here. Where these do not tell enough,
//! the answer is the one that fails the job.

use bytes::Bytes;
use millrace_inspect::WINDOW_CONTENTS;
use millrace_inspect::codec::Stored;
use millrace_sandbox::{CompiledComponent, GuestError, WindowEdit};
use millrace_types::{Failure, FailureKind};
use serde_json::value::RawValue;

/// The name of the operator to which the core's windows hand their contents. Users cannot rename it.
pub(super) const WINDOW_FUNCTION: &str = "Window Function";

/// The length of the waiting records at which a window folds them, in bytes.
const FOLDED_BYTES: usize = 4 * 1024;

/// Returns whether a component is built on `sdk/core`.
pub(super) fn has_core(component: &CompiledComponent) -> bool {
    !component.explains_failures()
        && component.info().imports.iter().any(|name| name.starts_with("millrace:app/files@"))
}

pub(super) fn is_row_too_long(error: &GuestError) -> bool {
    error.message.contains(" bytes is longer than the limit of ")
}

/// Returns the row at which a guest of release 0.1 has stopped, and the reason.
pub(super) fn stopped_at(failure: &Failure) -> Option<(u32, String)> {
    let (before, reason) = failure.message.split_once(" of a batch: ")?;
    let row = before.rsplit_once("record ")?.1.parse().ok()?;
    (failure.kind == FailureKind::GuestError).then(|| (row, reason.to_owned()))
}

/// Returns a record with so much white space that its window folds at once, however few records wait.
pub(super) fn padded_to_fold(payload: &Bytes) -> Bytes {
    String::from_bytes(payload)
        .map_or_else(|| payload.clone(), |json| (json + &" ".repeat(FOLDED_BYTES)).to_bytes().into())
}

/// The folded state, and the records that wait, separated by commas.
type Contents = (Option<String>, String);

/// What a window's stored form says about taking a record out of it.
enum Removal<'a> {
    Exact,
    /// A trigger has counted this many records since it has last fired.
    Counted(&'a mut Option<i64>),
    /// The window may be a session, which goes with its only record.
    WithWindow,
    Unknown,
}

/// Changes the contents of a window. Returns whether the window stays.
type Change<'a> = dyn FnMut(&mut Option<Contents>, Removal<'_>) -> bool + 'a;

type Timers = Vec<(bool, i64)>;

fn entries<W: Stored, S: Stored>(
    value: &[u8],
    change: &mut Change<'_>,
    removal: for<'a> fn(&W, &'a mut S, &Timers) -> Removal<'a>,
) -> Option<Vec<u8>> {
    let mut entries = Vec::<(W, Option<Contents>, S, Timers)>::from_bytes(value)?;
    entries.retain_mut(|(window, contents, state, timers)| change(contents, removal(window, state, timers)));
    Some(if entries.is_empty() { Vec::new() } else { entries.to_bytes() })
}

/// Changes all windows of a key. Returns `None` for other states, and an empty value if nothing is left.
fn change_windows(fingerprint: &str, value: &[u8], change: &mut Change<'_>) -> Option<Vec<u8>> {
    match &*fingerprint.replace(WINDOW_CONTENTS, "C") {
        "value<string,C>" => {
            let mut contents = Some(Contents::from_bytes(value)?);
            change(&mut contents, Removal::Exact);
            Some(contents.map(|contents| contents.to_bytes()).unwrap_or_default())
        }
        "value<string,panes<C>>" => {
            let (fired_end, mut panes) = <(i64, Vec<(i64, Option<Contents>)>)>::from_bytes(value)?;
            for (start, contents) in &mut panes {
                change(contents, if *start < fired_end { Removal::Unknown } else { Removal::Exact });
            }
            panes.retain(|(_, contents)| contents.is_some());
            Some(if panes.is_empty() { Vec::new() } else { (fired_end, panes).to_bytes() })
        }
        "value<string,list(window-entry<time-window<>,C,unit>)>" => {
            entries::<(i64, i64), ()>(value, change, |(_, end), (), timers| {
                if timers.iter().any(|(_, at)| *at == end - 1) { Removal::WithWindow } else { Removal::Unknown }
            })
        }
        "value<string,list(window-entry<time-window<>,C,option<i64>>)>" => {
            entries::<(i64, i64), Option<i64>>(value, change, |_, _, _| Removal::Unknown)
        }
        "value<string,list(window-entry<global-window<>,C,unit>)>" => {
            entries::<(), ()>(value, change, |(), (), _| Removal::Exact)
        }
        // The state of the other triggers is the time of one of their timers.
        "value<string,list(window-entry<global-window<>,C,option<i64>>)>" => {
            entries::<(), Option<i64>>(value, change, |(), state, timers| {
                if timers.iter().any(|(_, at)| Some(*at) == *state) {
                    Removal::Unknown
                } else {
                    Removal::Counted(state)
                }
            })
        }
        _ => None,
    }
}

fn waiting(contents: Option<&Contents>) -> Vec<String> {
    let list = format!("[{}]", contents.map_or("", |(_, records)| records));
    serde_json::from_str::<Vec<&RawValue>>(&list).into_iter().flatten().map(|json| json.get().to_owned()).collect()
}

/// Returns the waiting records and the accumulators of a key, as payloads.
pub(super) fn contents(fingerprint: &str, value: &[u8]) -> (Vec<Bytes>, Vec<Bytes>) {
    let (mut records, mut accumulators) = (Vec::new(), Vec::new());
    change_windows(fingerprint, value, &mut |contents, _| {
        records.extend(waiting(contents.as_ref()).iter().map(|json| Bytes::from(json.to_bytes())));
        accumulators.extend(contents.iter().flat_map(|(folded, _)| folded).map(|json| Bytes::from(json.to_bytes())));
        true
    });
    (records, accumulators)
}

/// Does what the interface `stored-state` does for newer components.
pub(super) fn edit(fingerprint: &str, value: &[u8], edit: WindowEdit<'_>) -> Option<Vec<u8>> {
    let (all, mut next, mut is_exact) = (contents(fingerprint, value).0, 0, true);
    let edited = change_windows(fingerprint, value, &mut |contents, removal| {
        let (mut records, mut folded) = (waiting(contents.as_ref()), contents.take().and_then(|(folded, _)| folded));
        let (mut own, mut stays) = (next..next + records.len(), true);
        next = own.end;
        match edit {
            WindowEdit::Keep(kept) => records.retain(|_| own.next().is_some_and(|at| kept[at])),
            WindowEdit::Replace(rows) => {
                (records, folded) = (rows.rows().filter_map(|row| String::from_bytes(row.payload)).collect(), None);
            }
            WindowEdit::Remove(index) if own.contains(&index) => {
                records.remove(index - own.start);
                is_exact = match removal {
                    Removal::Exact => true,
                    Removal::Counted(count) => {
                        let counted = count.unwrap_or(0);
                        *count = Some(counted - 1).filter(|count| *count > 0);
                        counted >= (own.end - index) as i64
                    }
                    // Windows that overlap would each have the record.
                    Removal::WithWindow => {
                        stays = false;
                        records.is_empty()
                            && folded.is_none()
                            && all.iter().filter(|it| **it == all[index]).count() == 1
                    }
                    Removal::Unknown => false,
                };
            }
            WindowEdit::Remove(_) => {}
        }
        *contents = (folded.is_some() || !records.is_empty()).then(|| (folded, records.join(",")));
        stays
    });
    edited.filter(|_| is_exact)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_row_is_found_in_the_error_of_a_released_sdk() {
        let message = "`process`: operator 'record keeper': record 12 of a batch: a string is not UTF-8";
        let found = stopped_at(&Failure::new(FailureKind::GuestError, message));
        assert_eq!(found, Some((12, "a string is not UTF-8".to_owned())));
        assert_eq!(stopped_at(&Failure::new(FailureKind::Trap, message)), None);
        assert_eq!(stopped_at(&Failure::new(FailureKind::GuestError, "record 17 is not to my liking")), None);
    }
}
