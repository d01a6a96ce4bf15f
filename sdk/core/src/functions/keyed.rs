//! Functions with state and timers for each key. A state is one JSON value, which the function gets and gives back.
//!
//! A function gets `{"keys": [[key, state or null], …], "events": [[key index, record, time or null], …], "watermark":
//! …, "now": …}`. A timer event has `null` as its record, and its clock as a fourth item: `"event"` or `"processing"`.
//! The fourth item is `"second"` for a record of the second stream, and `"broadcast"` for a broadcast record, whose key
//! index is `null`. The watermark is `null` before the first watermark, and `"end"` when all input has ended.
//!
//! A function with named states also gets `"states": [handle, …]`, and each key has a third item. Its requests
//! (`millrace_services::states`) give both back.
//!
//! A function that starts a chain keeps states decoded between calls, and gets only the keys that it lacks (`PROTOCOL.md`).

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::fmt::Write;

use foldhash::fast::RandomState;
use millrace::bulk::{Care, Cause, KeyHandle, KeyedBulkFunction, KeyedEvent, care};
use millrace::raw::cache_limit_bytes;
use millrace::{BroadcastContext, Clock, KeyedContext, Result, StateTtlConfig, States, ValueState};

use super::chain::{Call, Head, needs_no_times};
use super::connected::{of_second, push_event};
use super::decoded::Decoded;
use super::due::{BatchSize, Due, Timer};
use super::states::Declared;
use super::{Accumulators, Reply, Used, accumulate, check_count};
use crate::json::{self, Json, Raw};
use crate::layer::Function;
use crate::plan::{Offer, State};

/// The name of a function's state.
pub(super) const STATE: &str = "state";

/// Maximum number of events in one call of a chain, which bounds the objects that the language holds at once.
const CHAINED_EVENTS_MAX: usize = 1024;

pub(super) type Context = KeyedContext<Json, Json>;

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

fn clock_name(clock: Clock) -> &'static str {
    match clock {
        Clock::EventTime => "event",
        Clock::ProcessingTime => "processing",
    }
}

fn change_timer(clock: Clock, (time, key): Timer<KeyHandle>, is_set: bool, context: &mut Context) {
    context.turn_to(key, None);
    match (clock, is_set) {
        (Clock::EventTime, true) => context.register_event_time_timer(time),
        (Clock::EventTime, false) => context.delete_event_time_timer(time),
        (Clock::ProcessingTime, true) => context.register_processing_time_timer(time),
        (Clock::ProcessingTime, false) => context.delete_processing_time_timer(time),
    }
}

pub(super) fn set_state(state: &ValueState<Json>, value: Raw<'_>) {
    match value.get() {
        "null" => state.clear(),
        value => state.set(value.to_owned()),
    }
}

/// Stores a state from a reply for the current key.
fn store(state: &ValueState<Json>, Used(_, value, is_written): &Used<'_>) {
    // Writing back a state that was only read would renew its time to live.
    if *is_written || state.with(|state| state.map_or("null", String::as_str) != value.get()) {
        set_state(state, value);
    }
}

fn unknown_key(place: usize) -> millrace::Error {
    json::fault(format_args!("no key {place}"))
}

/// A function with state and timers.
pub(crate) struct Process {
    pub function: Function,
    pub head: Option<Head>,
    pub has_end: bool,
    pub ttl_ms: Option<i64>,
    pub states: Vec<State>,
    pub takes: Vec<Offer>,
}

/// The states of a function in one instance.
pub(crate) struct Opened {
    /// The state that comes with each key. It is out of date for a key that the language holds, unless it can expire.
    state: ValueState<Json>,
    named: Declared,
    decoded: RefCell<Decoded>,
    /// The timers that the host is delivering, and their clock.
    delivered: RefCell<Option<(Clock, Vec<Timer<KeyHandle>>)>>,
    timer_batch: Cell<BatchSize>,
}

/// What is left to do after a call.
struct Handled {
    /// The number of events that the language has handled.
    count: usize,
    reply_bytes: usize,
    /// The timers that they have set (`true`) or deleted, in order.
    timers: Vec<(Clock, Timer<KeyHandle>, bool)>,
}

/// A record, a timer or the end of the input.
struct Event<'a> {
    key: KeyHandle,
    record: &'a str,
    time: Option<i64>,
    cause: Option<&'a str>,
}

impl<'a> Event<'a> {
    fn of(event: &'a KeyedEvent<Json>) -> Self {
        let (record, cause) = match &event.cause {
            Cause::Record(record) => of_second(record).map_or((&**record, None), |record| (record, Some("second"))),
            Cause::Timer(clock) => ("null", Some(clock_name(*clock))),
        };
        Self { key: event.key, record, time: event.timestamp, cause }
    }
}

/// The fields of an input, apart from those of the chain.
#[derive(Default)]
struct Input {
    save: Option<usize>,
    keep: Option<usize>,
    watermark: i64,
    now: i64,
    /// Rows, separated by commas.
    keys: Json,
    events: Json,
}

impl Input {
    fn at(watermark: i64, now: i64) -> Self {
        Self { watermark, now, ..Self::default() }
    }

    /// Adds the row of the current key.
    fn push_key(&mut self, opened: &Opened, key: &str) {
        json::append(&mut self.keys, "[");
        self.keys.push_str(key);
        self.keys.push(',');
        opened.state.with(|state| self.keys.push_str(state.map_or("null", String::as_str)));
        if !opened.named.is_empty() {
            self.keys.push(',');
            json::quote(key, &mut self.keys);
        }
        self.keys.push(']');
    }
}

impl Process {
    fn call(&self, opened: &Opened, call: &Call, input: &Input) -> Result<String> {
        let Input { keys, events, now, .. } = input;
        let watermark = match input.watermark {
            i64::MIN => "null".to_owned(),
            i64::MAX => "\"end\"".to_owned(),
            time => time.to_string(),
        };
        let times = format!("\"watermark\":{watermark},\"now\":{now}{}", opened.named.fields());

        // Writing to a string does not fail.
        let mut text = call.input_start();
        if self.head.is_some() {
            let cache = opened.decoded.borrow().number;
            let [save, keep] = [input.save, input.keep].map(serde_json::Value::from);
            _ = write!(text, "\"cache\":{cache},\"save\":{save},\"keep\":{keep},{times},");
            _ = write!(text, "\"keys\":[{keys}],\"events\":[{events}]}}");
        } else {
            _ = write!(text, "\"keys\":[{keys}],\"events\":[{events}],{times}}}");
        }
        opened.named.call(&self.function, &text)
    }

    /// Returns the input for some events, and the index of each event's key.
    fn input(&self, opened: &Opened, events: &[Event<'_>], context: &mut Context) -> (Input, Vec<usize>) {
        let expires = self.ttl_ms.is_some();
        let decoded = &mut *opened.decoded.borrow_mut();
        let known = decoded.len();

        let mut input = Input::at(context.current_watermark(), context.processing_time());
        let mut added: HashMap<KeyHandle, usize, RandomState> = HashMap::default();
        let mut places = Vec::with_capacity(events.len());
        for event in events {
            context.turn_to(event.key, None);
            let key = context.key();
            let next = known + added.len();
            let may_have_expired = expires && !opened.state.exists();
            let cached = if may_have_expired { decoded.place_without_state(key) } else { decoded.place_of(key) };
            let place = cached.unwrap_or_else(|| *added.entry(event.key).or_insert(next));
            if place == next {
                input.push_key(opened, key);
                if self.head.is_some() {
                    decoded.offer(key, opened.state.with(|state| state.map_or(0, String::len)));
                }
            }

            if !expires {
                decoded.note_event(place, event.record.len());
            }
            json::append(&mut input.events, "");
            push_event(Some(place), event.record, event.time, event.cause, &mut input.events);
            places.push(place);
        }

        // The keys that were not admitted leave the language again at the end of this call.
        if known + added.len() > decoded.len() {
            input.save = Some(decoded.len());
            input.keep = Some(decoded.len());
        }
        // A change in place renews the time to live from now on, and only the state's text shows such a change.
        if expires {
            input.save = Some(0);
        }
        (input, places)
    }

    /// Handles some events. `time_of` returns the timestamp of an event's output.
    fn handle(
        &self,
        opened: &Opened,
        call: Call,
        events: &[Event<'_>],
        time_of: &dyn Fn(usize) -> Option<i64>,
        context: &mut Context,
    ) -> Result<()> {
        let handled = self.run(opened, call, events, time_of, context)?;
        check_count(handled.count, events.len())?;
        for (clock, timer, is_set) in handled.timers {
            change_timer(clock, timer, is_set, context);
        }
        Ok(())
    }

    /// Fires the timers that the host has delivered, and those that their handlers set before the last of them.
    fn fire(&self, opened: &Opened, clock: Clock, mut due: Due<KeyHandle>, context: &mut Context) -> Result<()> {
        let cause = Some(clock_name(clock));
        loop {
            let size = opened.timer_batch.get();
            let timers = due.upcoming(size.0.min(self.function.batch));
            if timers.is_empty() {
                break;
            }

            let event_of = |&(time, key): &Timer<KeyHandle>| Event { key, record: "null", time: Some(time), cause };
            let events: Vec<Event<'_>> = timers.iter().map(event_of).collect();
            let call = Call::new(self.head.as_ref(), context.outputs().links(), events.len());
            let handled = self.run(opened, call, &events, &|index| events[index].time, context)?;
            opened.timer_batch.set(size.after(timers.len(), handled.count, handled.reply_bytes));

            due.remove_fired(&timers[..handled.count]);
            for (its_clock, timer, is_set) in handled.timers {
                if its_clock != clock || !due.change(timer, is_set) {
                    change_timer(its_clock, timer, is_set, context);
                }
            }
        }

        for timer in due.into_remaining() {
            change_timer(clock, timer, true, context);
        }
        Ok(())
    }

    /// Makes one call, stores its states, and emits its records.
    fn run(
        &self,
        opened: &Opened,
        mut call: Call,
        events: &[Event<'_>],
        time_of: &dyn Fn(usize) -> Option<i64>,
        context: &mut Context,
    ) -> Result<Handled> {
        let (input, places) = self.input(opened, events, context);
        let answer = self.call(opened, &call, &input).map_err(|error| call.failed(error, &mut context.outputs()))?;
        let reply = Reply::read(&answer)?;
        let count = reply.handled.unwrap_or(events.len());
        call.end_after(count)?;
        opened.decoded.borrow_mut().named_bytes = reply.named_bytes;

        let mut handles = HashMap::with_hasher(RandomState::default());
        if !reply.states.is_empty() || !reply.timers.is_empty() {
            handles.extend(places.into_iter().zip(events.iter().map(|event| event.key)));
        }
        let handle_of = |place| handles.get(&place).copied().ok_or_else(|| unknown_key(place));
        for used in &reply.states {
            context.turn_to(handle_of(used.0)?, None);
            store(&opened.state, used);
            opened.decoded.borrow_mut().resize(used.0, used.1.get());
        }

        let mut timers = Vec::with_capacity(reply.timers.len());
        for &(place, clock, time, is_set) in &reply.timers {
            let clock = if clock == "event" { Clock::EventTime } else { Clock::ProcessingTime };
            timers.push((clock, (time, handle_of(place)?), is_set));
        }

        call.emit(&reply, time_of, &mut context.outputs())?;
        accumulate(context, &reply.accumulated)?;
        Ok(Handled { count, reply_bytes: answer.len(), timers })
    }

    /// Stores all states that the language may have changed. It then keeps `keep` keys, or all.
    fn save(&self, opened: &Opened, keep: Option<usize>, context: &mut Context) -> Result<()> {
        let earlier_bytes = opened.decoded.borrow().bytes();
        let firsts = opened.decoded.borrow_mut().plan_saves();
        for first in firsts {
            self.save_from(opened, first, if first == 0 { keep } else { None }, context)?;
        }

        opened.decoded.borrow_mut().note_saved(earlier_bytes);
        Ok(())
    }

    fn save_from(&self, opened: &Opened, first: usize, keep: Option<usize>, context: &mut Context) -> Result<()> {
        let call = Call::new(self.head.as_ref(), context.outputs().links(), 0);
        let input =
            Input { save: Some(first), keep, ..Input::at(context.current_watermark(), context.processing_time()) };
        let answer = self.call(opened, &call, &input)?;
        let reply = Reply::read(&answer)?;

        let decoded = &mut *opened.decoded.borrow_mut();
        decoded.named_bytes = reply.named_bytes;
        let mut keys = Vec::with_capacity(reply.states.len());
        for &Used(place, state, _) in &reply.states {
            keys.push(decoded.key_at(place).ok_or_else(|| unknown_key(place))?.to_owned());
            decoded.resize(place, state.get());
        }

        for (handle, used) in context.load_keys(&keys)?.into_iter().zip(&reply.states) {
            context.turn_to(handle, None);
            store(&opened.state, used);
        }
        Ok(())
    }
}

impl KeyedBulkFunction<Json, Json> for Process {
    type Output = Json;
    type States = Opened;

    fn open(&self, states: &mut States) -> Result<Opened> {
        if let Some(ttl_ms) = self.ttl_ms {
            states.with_ttl(StateTtlConfig::new(ttl_ms));
        }
        let state = states.value(STATE)?;
        let named = Declared::open(&self.states, &self.takes, states)?;
        let decoded = RefCell::new(Decoded::new(cache_limit_bytes(), self.ttl_ms.is_some()));
        Ok(Opened { state, named, decoded, delivered: RefCell::default(), timer_batch: Cell::new(BatchSize::FIRST) })
    }

    fn process(&self, opened: &Opened, events: &[KeyedEvent<Json>], context: &mut Context) -> Result<()> {
        if let [KeyedEvent { key, timestamp: Some(time), cause: Cause::Timer(clock) }] = events
            && self.takes.contains(&Offer::TimerBatches)
        {
            opened.delivered.borrow_mut().get_or_insert_with(|| (*clock, Vec::new())).1.push((*time, *key));
            return Ok(());
        }

        let events_max = if self.head.is_some() { CHAINED_EVENTS_MAX } else { usize::MAX };
        for events in events.chunks(self.function.batch.min(events_max)) {
            let events: Vec<Event<'_>> = events.iter().map(Event::of).collect();
            let call = Call::new(self.head.as_ref(), context.outputs().links(), events.len());
            self.handle(opened, call, &events, &|index| events[index].time, context)?;
        }
        Ok(())
    }

    fn after_timers(&self, opened: &Opened, context: &mut Context) -> Result<()> {
        let Some((clock, timers)) = opened.delivered.take() else { return Ok(()) };
        self.fire(opened, clock, Due::new(timers), context)
    }

    fn process_broadcast(
        &self,
        opened: &Opened,
        record: Json,
        context: &mut BroadcastContext<'_, Json, Json>,
    ) -> Result<()> {
        let time = context.timestamp();
        let mut input = Input::at(context.current_watermark(), context.processing_time());
        push_event(None, &record, time, Some("broadcast"), &mut input.events);

        let call = Call::new(self.head.as_ref(), context.outputs().links(), 1);
        let answer = self.call(opened, &call, &input).map_err(|error| call.failed(error, &mut context.outputs()))?;
        let reply = Reply::read(&answer)?;
        call.emit(&reply, &|_| time, &mut context.outputs())?;
        accumulate(context, &reply.accumulated)
    }

    fn has_end(&self) -> bool {
        self.has_end
    }

    fn on_end(&self, opened: &Opened, key: KeyHandle, context: &mut Context) -> Result<()> {
        let time = context.timestamp();
        let call = Call::new(self.head.as_ref(), context.outputs().links().take_while(needs_no_times), 1);
        let event = Event { key, record: "null", time: None, cause: Some("end") };
        self.handle(opened, call, &[event], &|_| time, context)
    }

    fn write_back(&self, opened: &Opened, context: &mut Context) -> Result<()> {
        if opened.decoded.borrow().has_unsaved() {
            self.save(opened, None, context)?;
        }
        Ok(())
    }

    fn trim(&self, opened: &Opened, context: &mut Context) -> Result<()> {
        if opened.decoded.borrow().is_growing && cache_limit_bytes() == 0 {
            self.write_back(opened, context)?;
            opened.decoded.borrow_mut().stop_growing();
        }

        // A record can be skipped only if its own call fails, also when it leaves a state that cannot be encoded.
        if care() != Care::None || opened.decoded.borrow().needs_measuring() {
            self.write_back(opened, context)?;
        }
        if opened.decoded.borrow().needs_emptying() {
            self.save(opened, Some(0), context)?;
            opened.decoded.borrow_mut().clear();
        }
        Ok(())
    }
}
