//! `LEAD` in the order of time. A row comes with nulls at once, and is updated when the rows after it come.

use millrace::Result;
use sql_scalar::{Change, Value};

use super::by_time::InOrder;
use crate::aggregates::{Call, Function};
use crate::codec::{self, list};
use crate::keyed::Context;
use crate::state::{Cache, Scope, States, ValueState};

pub struct Lead {
    /// The offset and the argument of each call.
    calls: Vec<(usize, Option<usize>)>,
    /// The newest rows of each key with their results, as far as these can change.
    recent: ValueState,
}

impl Lead {
    pub fn new(states: &mut States<'_, '_>, calls: &[Call]) -> Self {
        let offset = |call: &Call| if let Function::Lead(offset) = call.function { offset } else { 0 };
        Self {
            calls: calls.iter().map(|call| (offset(call), call.argument)).collect(),
            recent: ValueState::new(states, "recent"),
        }
    }

    /// Returns a row with the results that a row this far ahead of it gives.
    fn completed(&self, row: &[Value], ahead: &[Value], distance: usize) -> Vec<Value> {
        let mut row = row.to_vec();
        let first = row.len() - self.calls.len();
        for (result, (_, argument)) in row[first..].iter_mut().zip(&self.calls).filter(|(_, call)| call.0 == distance) {
            *result = argument.map_or(Value::Bool(true), |column| ahead[column].clone());
        }
        row
    }
}

impl InOrder for Lead {
    fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        self.recent.prefetch(keys)
    }

    fn add(&mut self, key: &[u8], _: i64, row: &[u8], context: &mut Context) -> Result<()> {
        let mut row = codec::to_row(row)?;
        let slot = self.recent.slot(Scope::of(key), &[])?;
        let mut recent = std::mem::take(self.recent.get_mut(slot));
        for (earlier, distance) in recent.iter_mut().rev().zip(1..) {
            if self.calls.iter().any(|(offset, _)| *offset == distance) {
                let completed = self.completed(list(earlier), &row, distance);
                context.output.push(Change { before: Some(list(earlier)), after: Some(&completed) })?;
                *earlier = Value::List(completed.into());
            }
        }
        row.resize(row.len() + self.calls.len(), Value::Null);
        let row = self.completed(&row, &row, 0);
        context.output.push(Change::insert(&row))?;
        recent.push(Value::List(row.into()));
        let kept = self.calls.iter().map(|(offset, _)| *offset).max().unwrap_or(0);
        recent.drain(..recent.len().saturating_sub(kept));
        *self.recent.get_mut(slot) = recent;
        Ok(())
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        vec![&mut self.recent]
    }
}
