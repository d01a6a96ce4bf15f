//! Holds back the result of a subquery that is used as a value while it has several rows, since that fails the job. The rows
//! of a changing input come from several subtasks, so a new one can overtake the delete of the old one.

use millrace::runtime::StateKind;
use millrace::{Clock, Result};
use sql_scalar::Value;

use crate::codec::{self, Record, bytes, int};
use crate::keyed::{Context, Operator};
use crate::state::{Cache, Scope, States, ValueState};

/// How long the subquery of an endless input may have several rows.
const PATIENCE_MS: i64 = 60_000;

pub struct SingleRow {
    /// The column with the number of rows.
    count: usize,
    is_bounded: bool,
    /// The result that was sent last or null, the newest result, and when that is due.
    held: ValueState,
}

impl SingleRow {
    pub fn new(states: &mut States<'_, '_>, count: usize, is_bounded: bool) -> Self {
        Self { count, is_bounded, held: ValueState::on(states.declare("held", StateKind::Keyed, false)) }
    }

    fn has_several(&self, row: Option<&[u8]>) -> Result<bool> {
        Ok(row.map(codec::to_row).transpose()?.is_some_and(|row| int(&row[self.count]) > 1))
    }
}

fn row_of(value: &Value) -> Option<&[u8]> {
    (!value.is_null()).then(|| bytes(value))
}

impl Operator for SingleRow {
    fn process(&mut self, _: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        let value_of = |row: Option<&[u8]>| row.map_or(Value::Null, |row| Value::Bytes(row.into()));
        for (record, slot) in records.iter().zip(self.held.slots(records)?) {
            let has_several = self.has_several(record.after)?;
            if self.held.get(slot).is_empty() {
                if has_several && !self.has_several(record.before)? {
                    let (clock, due) = match self.is_bounded {
                        true => (Clock::EventTime, i64::MAX),
                        false => (Clock::ProcessingTime, context.now_ms + PATIENCE_MS),
                    };
                    context.set_timer(clock, record.key, due);
                    *self.held.get_mut(slot) = vec![value_of(record.before), value_of(record.after), Value::Int(due)];
                } else {
                    context.output.push_encoded(record.before, record.after, &[])?;
                }
            } else if has_several {
                self.held.get_mut(slot)[1] = value_of(record.after);
            } else {
                context.output.push_encoded(row_of(&std::mem::take(self.held.get_mut(slot))[0]), record.after, &[])?;
            }
        }
        Ok(())
    }

    fn advance(&mut self, key: &[u8], time: i64, context: &mut Context) -> Result<()> {
        let slot = self.held.slot(Scope::of(key), &[])?;
        if let [sent, newest, due] = &self.held.get(slot)[..]
            && int(due) <= time
        {
            context.output.push_encoded(row_of(sent), row_of(newest), &[])?;
            self.held.get_mut(slot).clear();
        }
        Ok(())
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        vec![&mut self.held]
    }
}
