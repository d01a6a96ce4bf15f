//! Shows a test the state and the timers of an application.

use millrace_inspect::{KeyType, StateType};

use super::engine::Engine;
use crate::error::Result;
use crate::host::Clock;
use crate::runtime::StateKind;

/// An entry of a state. Its key, entry and value are JSON.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct StoredEntry {
    /// The operator's uid.
    pub uid: String,
    /// The state's name.
    pub name: String,
    /// `None` if the state is not keyed.
    pub key: Option<String>,
    /// The key in a map, or the position in a list.
    pub entry: Option<String>,
    /// The value.
    pub value: String,
}

/// A timer that is set.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct StoredTimer {
    /// The operator's uid.
    pub uid: String,
    /// The clock that it follows.
    pub clock: Clock,
    /// When it fires, in milliseconds since 1970.
    pub time_ms: i64,
    /// Its key, as JSON.
    pub key: String,
}

pub(super) fn entries(engine: &mut Engine) -> Result<Vec<StoredEntry>> {
    engine.flush_all()?;
    let mut found = Vec::new();
    for task in engine.tasks.values() {
        for (id, state) in (0..).zip(&task.descriptors) {
            let of = StateType::new(&state.name, &state.fingerprint);
            let show = |(state_key, value): (Vec<u8>, Vec<u8>)| {
                let (length, rest) = state_key.split_first_chunk()?;
                let (key, sub_key) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
                let shown = of.show(sub_key, &value)?;
                Some(StoredEntry {
                    uid: engine.graph.nodes[state.node as usize].uid.clone(),
                    name: state.name.clone(),
                    key: of.key.as_ref().filter(|_| state.kind == StateKind::Keyed).map(|of| of.show(key)),
                    entry: shown.entry,
                    value: shown.value,
                })
            };
            found.extend(task.host.entries(id).into_iter().filter_map(show));
        }
    }
    found.sort_by(|one, other| (&one.uid, &one.name, &one.key).cmp(&(&other.uid, &other.name, &other.key)));
    Ok(found)
}

pub(super) fn timers(engine: &mut Engine) -> Result<Vec<StoredTimer>> {
    engine.flush_all()?;
    let mut found = Vec::new();
    for task in engine.tasks.values() {
        for (node, clock, time_ms, key) in task.host.timers() {
            let mut states = task.descriptors.iter().filter(|state| state.node == node);
            let of = states.find_map(|state| StateType::new(&state.name, &state.fingerprint).key);
            let key = of.unwrap_or_else(KeyType::unknown).show(&key);
            found.push(StoredTimer { uid: engine.graph.nodes[node as usize].uid.clone(), clock, time_ms, key });
        }
    }
    found.sort();
    Ok(found)
}
