//! The slots of a running statement.

use std::cmp::Ordering;

use crate::context::Context;
use crate::error::Result;
use crate::plan::{Expr, Plan, Row, Slot};
use crate::storage::Storage;
use crate::syntax::ast::Order;
use crate::values::value::Value;

/// Takes the row that is in the slots, and returns whether it wants more. An operator returns false if its consumer has.
pub type Consumer<'c, 'a> = &'c mut dyn FnMut(&mut Machine<'a>) -> Result<bool>;

pub struct Machine<'a> {
    pub context: &'a Context<'a>,
    pub storage: &'a dyn Storage,
    pub slots: Vec<Value>,
    /// A column of a table is decoded only if the statement names it.
    pub is_used: Vec<bool>,
}

impl<'a> Machine<'a> {
    pub fn used_outputs(&self, plan: &Plan) -> Vec<Slot> {
        plan.outputs().into_iter().filter(|slot| self.is_used[*slot]).collect()
    }

    pub fn save(&self, slots: &[Slot]) -> impl Iterator<Item = Value> {
        slots.iter().map(|slot| self.slots[*slot].clone())
    }

    /// Slots for which there is no value become null.
    pub fn load(&mut self, slots: &[Slot], values: &[Value]) {
        for (at, slot) in slots.iter().enumerate() {
            self.slots[*slot] = values.get(at).cloned().unwrap_or_default();
        }
    }

    /// Calls `step` for each item, until it returns false.
    pub fn each<T>(
        &mut self,
        items: impl IntoIterator<Item = T>,
        mut step: impl FnMut(&mut Self, T) -> Result<bool>,
    ) -> Result<bool> {
        for item in items {
            if !step(self, item)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub fn emit(&mut self, slots: &[Slot], row: &[Value], consumer: Consumer<'_, 'a>) -> Result<bool> {
        self.load(slots, row);
        consumer(self)
    }
}

/// Sorts rows that begin with the values of their order. Equal ones keep theirs, so that pages of a result fit together.
pub fn sort(rows: &mut [Row], order: &[Order<Expr>]) {
    let compare = |(key, (a, b)): (&Order<Expr>, (&Value, &Value))| {
        let is_reversed = if a.is_null() || b.is_null() { key.nulls_first } else { key.is_descending };
        if is_reversed { b.cmp(a) } else { a.cmp(b) }
    };
    rows.sort_by(|a, b| {
        order.iter().zip(a.iter().zip(b)).map(compare).find(|it| it.is_ne()).unwrap_or(Ordering::Equal)
    });
}
