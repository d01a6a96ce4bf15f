//! The state of an accumulator that keeps its values in their order: a length, and a list with room for more.
//!
//! Removing a value from a long list would move all others. Such removals are collected in a count tree and applied together.
//! Until then, the length is a pair of the number and that tree.

use std::rc::Rc;

use millrace::{Error, Result};
use sql_scalar::{Value, count_tree};

use crate::codec::{int, list};

/// Maximum number of values that one accumulator keeps.
pub(super) const ELEMENTS_MAX: usize = 1_000_000;
/// Up to this length, a value is removed at once.
const SHORT_LENGTH_MAX: usize = 64;
/// Collected removals are applied when they reach this part of the list.
const REMOVED_DIVISOR: usize = 4;

#[cold]
pub(super) fn too_many_values() -> Error {
    Error::msg(format_args!(
        "an aggregate would have to store over {ELEMENTS_MAX} values for one group; use smaller groups"
    ))
}

/// Returns the values, including those that [`remove_later`] has not removed yet.
pub(super) fn kept(state: &[Value]) -> &[Value] {
    let length = list(&state[0]).first().unwrap_or(&state[0]);
    &list(&state[1])[..int(length) as usize]
}

fn set_length(state: &mut [Value], length: usize) {
    match &mut state[0] {
        Value::List(pair) => Rc::make_mut(pair)[0] = Value::Int(length as i64),
        plain => *plain = Value::Int(length as i64),
    }
}

pub(super) fn replace_all(state: &mut [Value], values: Rc<[Value]>) {
    state[0] = Value::Int(values.len() as i64);
    state[1] = Value::List(values);
}

pub(super) fn push(state: &mut [Value], value: &Value) -> Result<()> {
    if kept(state).len() == ELEMENTS_MAX {
        apply_removals(state);
    }
    let length = kept(state).len();
    if length == ELEMENTS_MAX {
        return Err(too_many_values());
    }

    if length == list(&state[1]).len() {
        let room = std::iter::repeat_n(Value::Null, length / 2 + 1);
        state[1] = Value::List(kept(state).iter().cloned().chain(room).collect());
    }
    if let Value::List(values) = &mut state[1] {
        Rc::make_mut(values)[length] = value.clone();
    }
    set_length(state, length + 1);
    Ok(())
}

pub(super) fn remove_at(state: &mut [Value], position: usize) {
    let length = kept(state).len();
    if let Value::List(values) = &mut state[1] {
        let rest = &mut Rc::make_mut(values)[position..length];
        rest[0] = Value::Null;
        rest.rotate_left(1);
    }
    set_length(state, length - 1);
}

/// Removes the oldest copy of a value.
pub(super) fn remove(state: &mut [Value], value: &Value) {
    if let Some(position) = kept(state).iter().position(|other| other == value) {
        remove_at(state, position);
    }
}

/// Like [`remove`], for a list that changes more often than it is read.
pub(super) fn remove_later(state: &mut [Value], value: &Value) {
    let length = kept(state).len();
    if length <= SHORT_LENGTH_MAX {
        return remove(state, value);
    }

    if list(&state[0]).is_empty() {
        state[0] = Value::List([Value::Int(length as i64), Value::Null].into());
    }
    if let Value::List(pair) = &mut state[0] {
        let removed = &mut Rc::make_mut(pair)[1];
        count_tree::add(removed, value, 1);
        if count_tree::total(removed) as usize >= length / REMOVED_DIVISOR {
            apply_removals(state);
        }
    }
}

pub(super) fn apply_removals(state: &mut [Value]) {
    if !list(&state[0]).is_empty() {
        replace_all(state, remaining(state));
    }
}

/// Returns the values after all removals.
pub(super) fn remaining(state: &[Value]) -> Rc<[Value]> {
    let [_, removed] = list(&state[0]) else { return kept(state).into() };
    let mut removed = count_tree::entries(removed);
    let remains = |value: &&Value| {
        let Ok(position) = removed.binary_search_by(|(known, _)| known.cmp(value)) else { return true };
        removed[position].1 -= 1;
        removed[position].1 < 0
    };
    kept(state).iter().filter(remains).cloned().collect()
}
