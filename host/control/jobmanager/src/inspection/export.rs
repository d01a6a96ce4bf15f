//! All state of an operator, as one line of JSON for each entry and each timer.

use millrace_inspect::ShownEntry;
use millrace_state::{OperatorState, StoredEntry};
use millrace_types::format_bytes;
use serde_json::Value;

use super::operator::{StoredOperator, timer_json};
use crate::error::DispatcherError;

/// Maximum size of a subtask's states without keys, in bytes. They are read as a whole.
const UNKEYED_BYTES_MAX: u64 = 128 * 1024 * 1024;

fn line(owner: &str, state: &str, ShownEntry { entry, value, expires_at }: ShownEntry) -> String {
    let entry = entry.map(|entry| format!(r#","entry":{entry}"#)).unwrap_or_default();
    let expiry = expires_at.map(|at| format!(r#","expiresAt":{at}"#)).unwrap_or_default();
    format!(r#"{{{owner},"state":{}{entry},"value":{value}{expiry}}}"#, Value::from(state))
}

pub(super) fn all(operator: &StoredOperator, write: &mut dyn FnMut(String) -> bool) -> Result<(), DispatcherError> {
    for (subtask, source) in &operator.unkeyed {
        let unreadable =
            |why: String| DispatcherError::Conflict(format!("the state of subtask {subtask} cannot be read: {why}"));
        if source.len() > UNKEYED_BYTES_MAX {
            return Err(unreadable(format!("it has more than {} of non-keyed state", format_bytes(UNKEYED_BYTES_MAX))));
        }
        let bytes = source.read_at(0, source.len() as usize).map_err(|error| unreadable(error.to_string()))?;
        for (name, state) in OperatorState::decode(&bytes).map_err(|error| unreadable(error.to_string()))?.states {
            let mut entries = state.entries.iter().filter_map(|(sub_key, value)| {
                operator.show(&StoredEntry { state: &name, key: &[], sub_key, value, expires: false })
            });
            if !entries.all(|entry| write(line(&format!(r#""subtask":{subtask}"#), &name, entry))) {
                return Ok(());
            }
        }
    }
    let owner = |key: &[u8]| format!(r#""key":{}"#, operator.key.show(key));
    operator.each_subtask(None, |subtask| {
        let goes_on = subtask.entries(|stored| {
            let shown = operator.show(&stored);
            shown.is_none_or(|entry| write(line(&owner(stored.key), stored.state, entry)))
        })?;
        Ok(goes_on
            && subtask.timers(|timer| write(format!(r#"{{{},"timer":{}}}"#, owner(timer.key), timer_json(timer))))?)
    })?;
    Ok(())
}
