//! Deletes the other states of a group that has expired.
//!
//! Distinct values and candidates have to last as long as their group, so they do not expire by themselves. Since a group
//! expires without notice, a note of its generation outlasts it, and a timer checks on it.

use millrace::{Clock, Result};
use sql_scalar::Value;

use super::aggregator::Aggregator;
use crate::codec::int;
use crate::keyed::Context;
use crate::state::{Scope, Slot, ValueState};

pub(crate) struct Generations<'a> {
    pub groups: &'a mut ValueState,
    pub aggregator: &'a mut Aggregator,
    /// The rows of the groups, unless they expire by themselves. This state then has the notes too.
    pub members: Option<&'a mut ValueState>,
}

impl Generations<'_> {
    /// Follows a group that is about to change.
    #[inline]
    pub fn watch(mut self, key: &[u8], group: Slot, context: &mut Context) -> Result<()> {
        if self.groups.expires() && (self.members.is_some() || self.aggregator.has_other_states()) {
            let generation = i64::from_be_bytes(self.aggregator.generation(self.groups, group, context));
            if self.note(key, Some(generation))? {
                context.set_timer(Clock::ProcessingTime, key, self.groups.expiry(group));
            }
        }
        Ok(())
    }

    /// Handles a timer of [`Self::watch`].
    pub fn check(mut self, key: &[u8], time: i64, context: &mut Context) -> Result<()> {
        let group = self.groups.slot(Scope::of(key), &[])?;
        let expiry = self.groups.expiry(group);
        if self.groups.get(group).is_empty() {
            self.note(key, None)?;
        } else if time < i64::MAX && expiry < i64::MAX {
            context.set_timer(Clock::ProcessingTime, key, expiry.max(time + 1));
        }
        Ok(())
    }

    /// Notes a key's generation, deletes the states of the one before, and returns whether it has changed.
    fn note(&mut self, key: &[u8], generation: Option<i64>) -> Result<bool> {
        let notes = self.members.as_deref_mut().unwrap_or(&mut self.aggregator.generations);
        let slot = notes.slot(Scope::of(key), &[])?;
        let earlier = notes.get(slot).first().map(int);
        if earlier == generation {
            return Ok(false);
        }
        *notes.get_mut(slot) = generation.map(Value::Int).into_iter().collect();
        if let Some(earlier) = earlier {
            let scope = Scope { key, prefix: &earlier.to_be_bytes() };
            self.members.iter_mut().for_each(|members| members.retire(scope));
            self.aggregator.retire(scope)?;
        }
        Ok(true)
    }
}
