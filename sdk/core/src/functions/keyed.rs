//! Functions with state and timers for each key. A state is one JSON value, which the function gets and gives back.
//!
//! A function gets `{"keys": [[key, state or null], …], "events": [[key index, record, time or null], …], "watermark":
//! …, "now": …}`. A timer event has `null` as its record, and its clock as a fourth item: `"event"` or `"processing"`.
//! The fourth item is `"second"` for a record of the second stream, and `"broadcast"` for a broadcast record, whose key
//! index is `null`. The watermark is `null` before the first watermark, and `"end"` when all input has ended.
//!
//! A function with named states also gets `"states": [handle, …]`, and each key has a third item. Its requests
//! (`millrace_services::states`) give both back.

use std::borrow::Cow;
use std::collections::HashMap;
use std::fmt::Write;

use millrace::bulk::{Cause, KeyHandle, KeyedBulkFunction, KeyedEvent};
use millrace::{BroadcastContext, Clock, KeyedContext, OutputTag, Result, StateTtlConfig, States, ValueState};
use millrace_inspect::tags::tag_start;
use serde::Deserialize;

use super::connected::of_second;
use super::states::Declared;
use super::{Accumulated, Accumulators, Emitted, accumulate, check_count};
use crate::json::{self, Json, Raw};
use crate::layer::Function;
use crate::plan::State;

/// The name of a function's state.
const STATE: &str = "state";

type Context = KeyedContext<Json, Json>;

impl Accumulators for Context {
    fn accumulator<A: millrace::Accumulator>(&self, name: &str) -> Result<A> {
        Self::accumulator(self, name)
    }
}

impl Accumulators for BroadcastContext<'_, Json, Json> {
    fn accumulator<A: millrace::Accumulator>(&self, name: &str) -> Result<A> {
        Self::accumulator(self, name)
    }
}

/// The reply of a keyed function.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct KeyedReply<'a> {
    /// The states that the function wrote or read. It may have changed a state in place after reading it.
    #[serde(default, borrow)]
    states: Vec<Used<'a>>,
    /// The emitted records, as one list for each event.
    #[serde(borrow)]
    outputs: Vec<Vec<Emitted<'a>>>,
    /// Timer changes: the key's index, the clock, the time, and `true` to set the timer or `false` to delete it.
    #[serde(default, borrow)]
    timers: Vec<(usize, Cow<'a, str>, i64, bool)>,
    #[serde(default, borrow)]
    accumulated: Vec<Accumulated<'a>>,
}

/// A key's index, its state (`null` if cleared), and whether the function wrote the state.
#[derive(Deserialize)]
struct Used<'a>(usize, #[serde(borrow)] Raw<'a>, #[serde(default)] bool);

/// The distinct keys of some events, in order of first appearance.
#[derive(Default)]
struct Keys {
    places: HashMap<KeyHandle, usize>,
    handles: Vec<KeyHandle>,
}

impl Keys {
    fn of(events: &[KeyedEvent<Json>]) -> Self {
        let mut keys = Self::default();
        for event in events {
            let place = keys.handles.len();
            if *keys.places.entry(event.key).or_insert(place) == place {
                keys.handles.push(event.key);
            }
        }
        keys
    }

    fn handle(&self, place: usize) -> Result<KeyHandle> {
        self.handles.get(place).copied().ok_or_else(|| json::fault(format_args!("no key {place}")))
    }
}

fn clock_name(clock: Clock) -> &'static str {
    match clock {
        Clock::EventTime => "event",
        Clock::ProcessingTime => "processing",
    }
}

fn set_state(state: &ValueState<Json>, value: Raw<'_>) {
    match value.get() {
        "null" => state.clear(),
        value => state.set(value.to_owned()),
    }
}

/// A function with state and timers.
pub(crate) struct Process {
    pub function: Function,
    pub ttl_ms: Option<i64>,
    pub states: Vec<State>,
}

/// The state that comes with each key, and the named ones.
type Opened = (ValueState<Json>, Declared);

/// Returns the end of a function's input, after its events.
fn input_end(declared: &Declared, watermark: i64, now: i64) -> String {
    let watermark = match watermark {
        i64::MIN => "null".to_owned(),
        i64::MAX => "\"end\"".to_owned(),
        time => time.to_string(),
    };
    format!(",\"watermark\":{watermark},\"now\":{now}{}}}", declared.field)
}

impl Process {
    fn input(keys: &Keys, (state, declared): &Opened, events: &[KeyedEvent<Json>], context: &mut Context) -> String {
        let states = keys.handles.iter().map(|key| {
            context.turn_to(*key, None);
            let mut row = state.with(|state| format!("[{},{}", context.key(), state.map_or("null", String::as_str)));
            if !declared.field.is_empty() {
                row.push(',');
                json::quote(context.key(), &mut row);
            }
            row + "]"
        });
        let states = json::array(states);
        let rows = json::array_of(events, |event, out| {
            let (record, cause) = match &event.cause {
                Cause::Record(record) => of_second(record).map_or((&**record, None), |record| (record, Some("second"))),
                Cause::Timer(clock) => ("null", Some(clock_name(*clock))),
            };
            // Writing to a string does not fail.
            let _ = write!(out, "[{},{record}", keys.places[&event.key]);
            let _ = match event.timestamp {
                Some(time) => write!(out, ",{time}"),
                None => write!(out, ",null"),
            };
            if let Some(cause) = cause {
                let _ = write!(out, ",\"{cause}\"");
            }
            out.push(']');
        });
        let end = input_end(declared, context.current_watermark(), context.processing_time());
        format!("{{\"keys\":{states},\"events\":{rows}{end}")
    }

    fn call(&self, opened: &Opened, events: &[KeyedEvent<Json>], context: &mut Context) -> Result<()> {
        let (state, declared) = opened;
        let keys = Keys::of(events);
        let answer = declared.call(&self.function, &Self::input(&keys, opened, events, context))?;
        let reply: KeyedReply<'_> = json::read(&answer)?;
        check_count(reply.outputs.len(), events.len())?;
        for Used(place, value, is_written) in reply.states {
            context.turn_to(keys.handle(place)?, None);
            // Writing back a state that was only read would renew its time to live.
            if is_written || state.with(|state| state.map_or("null", String::as_str) != value.get()) {
                set_state(state, value);
            }
        }
        for (place, clock, time, is_set) in reply.timers {
            context.turn_to(keys.handle(place)?, None);
            match (&*clock, is_set) {
                ("event", true) => context.register_event_time_timer(time),
                ("event", false) => context.delete_event_time_timer(time),
                (_, true) => context.register_processing_time_timer(time),
                (_, false) => context.delete_processing_time_timer(time),
            }
        }
        for (event, outputs) in events.iter().zip(reply.outputs) {
            context.turn_to(event.key, event.timestamp);
            for Emitted(value, time, tag) in outputs {
                let value = value.get().to_owned();
                match (tag, time) {
                    (Some(tag), _) => context.output(&OutputTag::new(tag), value),
                    (None, Some(time)) => context.collect_at(value, time),
                    (None, None) => context.collect(value),
                }
            }
        }
        accumulate(context, &reply.accumulated)
    }
}

impl KeyedBulkFunction<Json, Json> for Process {
    type Output = Json;
    type States = Opened;

    fn open(&self, states: &mut States) -> Result<Opened> {
        if let Some(ttl_ms) = self.ttl_ms {
            states.with_ttl(StateTtlConfig::new(ttl_ms));
        }
        Ok((states.value(STATE)?, Declared::open(&self.states, states)?))
    }

    fn process(&self, opened: &Opened, events: &[KeyedEvent<Json>], context: &mut Context) -> Result<()> {
        events.chunks(self.function.batch).try_for_each(|events| self.call(opened, events, context))
    }

    fn process_broadcast(
        &self,
        opened: &Opened,
        record: Json,
        context: &mut BroadcastContext<'_, Json, Json>,
    ) -> Result<()> {
        let time = context.timestamp().map_or_else(|| "null".to_owned(), |time| time.to_string());
        let end = input_end(&opened.1, context.current_watermark(), context.processing_time());
        let input = format!("{{\"keys\":[],\"events\":[[null,{record},{time},\"broadcast\"]]{end}");
        let answer = opened.1.call(&self.function, &input)?;
        let reply: KeyedReply<'_> = json::read(&answer)?;
        for Emitted(value, time, tag) in reply.outputs.into_iter().flatten() {
            let value = value.get().to_owned();
            match (tag, time) {
                (Some(tag), _) => context.output(&OutputTag::new(tag), value),
                (None, Some(time)) => context.collect_at(value, time),
                (None, None) => context.collect(value),
            }
        }
        accumulate(context, &reply.accumulated)
    }
}

/// Folds the records of each key into a state, and emits the key with the state after every record.
pub(crate) struct Fold {
    pub function: Function,
    /// [`crate::plan::Plan::tags_folds`].
    pub is_tagged: bool,
}

impl KeyedBulkFunction<Json, Json> for Fold {
    type Output = Json;
    type States = ValueState<Json>;

    fn open(&self, states: &mut States) -> Result<ValueState<Json>> {
        states.value(STATE)
    }

    fn process(&self, state: &ValueState<Json>, events: &[KeyedEvent<Json>], context: &mut Context) -> Result<()> {
        events.chunks(self.function.batch).try_for_each(|events| self.call(state, events, context))
    }
}

impl Fold {
    fn call(&self, state: &ValueState<Json>, events: &[KeyedEvent<Json>], context: &mut Context) -> Result<()> {
        let (start, end) = if self.is_tagged { (tag_start("folded"), "]}") } else { (String::new(), "") };
        let keys = Keys::of(events);
        let mut records: Vec<Vec<&str>> = vec![Vec::new(); keys.handles.len()];
        for event in events {
            if let Cause::Record(record) = &event.cause {
                records[keys.places[&event.key]].push(record);
            }
        }
        let groups = keys.handles.iter().zip(records).map(|(key, records)| {
            context.turn_to(*key, None);
            state.with(|state| format!("[{},{}]", state.map_or("null", String::as_str), json::array(records)))
        });
        let answer = self.function.call(&json::array(groups))?;
        let folded: Vec<Vec<Raw<'_>>> = json::read(&answer)?;
        check_count(folded.len(), keys.handles.len())?;
        for (key, states) in keys.handles.iter().zip(&folded) {
            if let Some(last) = states.last() {
                context.turn_to(*key, None);
                set_state(state, last);
            }
        }
        let mut folded: Vec<_> = folded.into_iter().map(Vec::into_iter).collect();
        for event in events {
            let state = folded[keys.places[&event.key]].next();
            let state = state.ok_or_else(|| json::fault("too few states"))?;
            context.turn_to(event.key, event.timestamp);
            let pair = format!("{start}[{},{}]{end}", context.key(), state.get());
            context.collect(pair);
        }
        Ok(())
    }
}
