//! Keyed mode: calls with state and timers.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};

use millrace::bulk::{Cause, KeyHandle, KeyedBulkFunction, KeyedEvent};
use millrace::{Clock, KeyedContext, Result, States, ValueState};

use super::calls::{Answer, Calls, Rules, TIME_MAX, read_answers, times_field};
use super::process::Process;
use crate::json::Json;

/// The name of the state, as in the other languages' keyed functions.
pub(super) const STATE: &str = "state";

/// A run ends with the call that brings its input beyond this size, so that large states cannot exhaust the memory.
pub(super) const RUN_BYTES: usize = 16 * 1024 * 1024;

/// Maximum number of timers of one key that fire in one call of the host. Each needs its own run of the program, and
/// barriers wait for all of them.
const TIMER_ROUNDS_MAX: usize = 8;

type Context = KeyedContext<Json, Vec<u8>>;

pub(super) struct Keyed {
    pub process: Process,
    pub rules: Rules,
    pub clock: Option<Clock>,
    pub batch_size: usize,
    /// The timers that the host is delivering, in order of time for each key.
    pub due: RefCell<BTreeMap<KeyHandle, VecDeque<i64>>>,
}

/// What one call is about.
struct Call<'a> {
    key: KeyHandle,
    records: &'a [&'a KeyedEvent<Json>],
    timer: Option<i64>,
}

impl Keyed {
    /// Makes calls for distinct keys, and applies their answers.
    fn run(&self, mut calls: &[Call<'_>], state: &ValueState<Json>, context: &mut Context) -> Result<()> {
        while !calls.is_empty() {
            let mut input = Calls::default();
            for call in calls.iter().take(self.batch_size) {
                self.write(&mut input, call, state, context)?;
                if input.size_bytes() >= RUN_BYTES {
                    break;
                }
            }

            let output = input.send(&self.process)?;
            for (call, answer) in calls.iter().zip(read_answers(&output, &self.rules)?) {
                context.turn_to(call.key, call.timer);
                self.apply(call.key, answer, state, context);
            }
            calls = &calls[input.len()..];
        }
        Ok(())
    }

    fn write(&self, input: &mut Calls, call: &Call<'_>, state: &ValueState<Json>, context: &mut Context) -> Result<()> {
        let records = call.records.iter().filter_map(|event| match &event.cause {
            Cause::Record(record) => Some(record.as_str()),
            Cause::Timer(_) => None,
        });
        context.turn_to(call.key, None);
        state.with(|state| input.begin(context.key(), state.map_or("null", String::as_str), records));

        match self.clock {
            Some(Clock::EventTime) => {
                input.field("times", times_field(call.records.iter().map(|event| event.timestamp))?);
                match context.current_watermark() {
                    i64::MIN => input.field("watermark", "null"),
                    watermark => input.field("watermark", watermark.min(TIME_MAX)),
                }
            }
            Some(Clock::ProcessingTime) => input.field("now", context.processing_time()),
            None => {}
        }
        if let Some(timer) = call.timer {
            input.field("timer", timer);
        }

        input.end();
        Ok(())
    }

    fn apply(&self, key: KeyHandle, answer: Answer<'_>, state: &ValueState<Json>, context: &mut Context) {
        match answer.state {
            Some("null") => state.clear(),
            Some(value) => state.set(value.to_owned()),
            None => {}
        }

        // The answer may delete the key's other due timers, or set an earlier one. The host sorts that out.
        if !answer.timers.is_empty() || !answer.cancel.is_empty() {
            let postponed = self.due.borrow_mut().remove(&key);
            self.set_timers(postponed.unwrap_or_default(), context);
        }
        for time in answer.cancel {
            match self.clock {
                Some(Clock::ProcessingTime) => context.delete_processing_time_timer(time),
                _ => context.delete_event_time_timer(time),
            }
        }
        self.set_timers(answer.timers, context);

        for (record, time) in answer.records {
            match time {
                Some(time) => context.collect_at(record, time),
                None => context.collect(record),
            }
        }
    }

    fn set_timers(&self, times: impl IntoIterator<Item = i64>, context: &mut Context) {
        for time in times {
            match self.clock {
                Some(Clock::ProcessingTime) => context.register_processing_time_timer(time),
                _ => context.register_event_time_timer(time),
            }
        }
    }

    /// Takes the earliest due timer of each key.
    fn next_timers(&self) -> Vec<Call<'static>> {
        let mut calls = Vec::new();
        self.due.borrow_mut().retain(|key, times| {
            calls.push(Call { key: *key, records: &[], timer: times.pop_front() });
            !times.is_empty()
        });

        calls.sort_by_key(|call| call.timer);
        calls
    }
}

impl KeyedBulkFunction<Json, Json> for Keyed {
    type Output = Vec<u8>;
    type States = ValueState<Json>;

    fn open(&self, states: &mut States) -> Result<ValueState<Json>> {
        states.value(STATE)
    }

    fn process(&self, state: &ValueState<Json>, events: &[KeyedEvent<Json>], context: &mut Context) -> Result<()> {
        // Starting the program for each timer would be slow, so timers wait for `after_timers`.
        if let [KeyedEvent { key, timestamp: Some(time), cause: Cause::Timer(_) }] = events {
            self.due.borrow_mut().entry(*key).or_default().push_back(*time);
            return Ok(());
        }

        for batch in events.chunks(self.batch_size) {
            // The sort is stable, so the records of a key keep their order.
            let mut sorted: Vec<&KeyedEvent<Json>> = batch.iter().collect();
            sorted.sort_by_key(|event| event.key);

            let groups = sorted.chunk_by(|one, other| one.key == other.key);
            let calls: Vec<Call<'_>> =
                groups.map(|records| Call { key: records[0].key, records, timer: None }).collect();
            self.run(&calls, state, context)?;
        }
        Ok(())
    }

    fn after_timers(&self, state: &ValueState<Json>, context: &mut Context) -> Result<()> {
        for _ in 0..TIMER_ROUNDS_MAX {
            self.run(&self.next_timers(), state, context)?;
        }

        // The host delivers the remaining timers again, before it advances the watermark.
        for (key, times) in self.due.take() {
            context.turn_to(key, None);
            self.set_timers(times, context);
        }
        Ok(())
    }
}
