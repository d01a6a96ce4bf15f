//! Keyed functions that get a whole batch at once, to amortize a high call overhead.

use std::cell::RefCell;
use std::rc::Rc;

use super::{KeyedContext, KeyedOperator, read};
use crate::batch::{BatchReader, NO_TIMESTAMP};
use crate::data::Data;
use crate::error::Result;
use crate::host::Clock;
use crate::operator::broadcast::BroadcastContext;
use crate::runtime::input::BatchInput;
use crate::state::States;

/// Identifies an event's key for [`KeyedContext::turn_to`]. Valid only during the current call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyHandle(u32);

/// An incoming record, or a timer that has fired.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyedEvent<T> {
    /// The key of the event.
    pub key: KeyHandle,
    /// The timestamp of the record, if it has one, or the time of the timer, in milliseconds since 1970.
    pub timestamp: Option<i64>,
    /// The record or timer itself.
    pub cause: Cause<T>,
}

/// The cause of a keyed function's call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause<T> {
    /// A record.
    Record(T),
    /// A timer of this clock.
    Timer(Clock),
}

/// A [`KeyedProcessFunction`](super::KeyedProcessFunction) that is called once for many records.
pub trait KeyedBulkFunction<K: Data, T: Data>: 'static {
    /// The type of the records that it emits.
    type Output: Data;
    /// The handles of its states.
    type States: 'static;

    /// Declares the states. Called once in every instance.
    fn open(&self, states: &mut States) -> Result<Self::States>;

    /// Handles the records of a batch, or one timer. State, timers and output apply to the event last selected with
    /// [`KeyedContext::turn_to`].
    fn process(
        &self,
        states: &Self::States,
        events: &[KeyedEvent<T>],
        ctx: &mut KeyedContext<K, Self::Output>,
    ) -> Result<()>;

    /// Handles a broadcast record.
    fn process_broadcast(&self, _: &Self::States, _: T, _: &mut BroadcastContext<'_, K, Self::Output>) -> Result<()> {
        Ok(())
    }
}

impl<K: Data, U: Data> KeyedContext<K, U> {
    /// Switches to an event of this call: its key becomes the current one, and emitted records have its timestamp.
    pub fn turn_to(&mut self, key: KeyHandle, timestamp: Option<i64>) {
        self.store.select_slot(key.0);
        self.output.at = timestamp.unwrap_or(NO_TIMESTAMP);
    }
}

/// The input of an operator whose function is called once for a batch.
pub(crate) struct BulkInput<O, T> {
    pub operator: Rc<RefCell<O>>,
    /// Whether the records are their own keys, and have no payload.
    pub is_own_key: bool,
    /// Empty between two calls.
    pub events: Vec<KeyedEvent<T>>,
}

impl<K, T, F, C> BatchInput for BulkInput<KeyedOperator<K, F::Output, F, F::States, C>, T>
where
    K: Data,
    T: Data,
    F: KeyedBulkFunction<K, T>,
{
    fn process(&mut self, batch: &BatchReader<'_>) -> Result<()> {
        let operator = &mut *self.operator.borrow_mut();
        let events = &mut self.events;
        let is_own_key = self.is_own_key;
        events.clear();
        operator.each_row(batch, |operator, row, slot| {
            let cause = Cause::Record(read(batch, row, is_own_key)?);
            events.push(KeyedEvent { key: KeyHandle(slot), timestamp: operator.context.timestamp(), cause });
            Ok(())
        })?;
        if events.is_empty() {
            return Ok(());
        }
        operator.label.enter();
        let done = operator.function.process(&operator.states, events, &mut operator.context);
        events.clear();
        match done {
            Ok(()) => operator.context.output.check(),
            Err(error) => operator.failed(error),
        }
    }
}

/// Passes a timer that has fired to a function.
pub(crate) fn on_timer<K: Data, T: Data, F: KeyedBulkFunction<K, T>>(
    function: &F,
    states: &F::States,
    clock: Clock,
    timestamp: i64,
    context: &mut KeyedContext<K, F::Output>,
) -> Result<()> {
    let key = KeyHandle(context.store.current_slot());
    function.process(states, &[KeyedEvent { key, timestamp: Some(timestamp), cause: Cause::Timer(clock) }], context)
}
