//! The host of a captured call, in a test or in `millrace replay`. It has the captured state, and tells what has changed.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::host::{Output, ToyHost};
use crate::batch::{BatchReader, BatchWriter, NO_TIMESTAMP};
use crate::error::{Error, Result};
use crate::graph::Format;
use crate::host::{Addition, Clock, Host, Level, Subtask};
use crate::runtime::{StateDescriptor, StateKind};
use millrace_inspect::{Capture, Format as ShownFormat, KeyType, StateType, show_record, show_timer};

/// What a captured call has done.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Replayed {
    /// The records that it has sent to sinks and other tasks, as text.
    pub output: Vec<String>,
    /// Its changes of state, each as JSON: `{"state":"sum","key":"ada","before":7,"after":9}`.
    pub state: Vec<String>,
    /// Its changes of timers, each as JSON: `{"key":"ada","set":{"clock":"event-time","timestamp":5}}`.
    pub timers: Vec<String>,
}

/// A state, and its entries before the call.
struct Restored {
    descriptor: StateDescriptor,
    of: StateType,
    entries: BTreeMap<Vec<u8>, Vec<u8>>,
}

#[doc(hidden)]
pub struct ReplayHost {
    capture: Capture,
    host: ToyHost,
    states: RefCell<Vec<Restored>>,
    timers: RefCell<Vec<String>>,
}

const fn shown_format(format: Format) -> ShownFormat {
    match format {
        Format::Internal => ShownFormat::Internal,
        Format::Raw => ShownFormat::Raw,
        Format::Json => ShownFormat::Json,
        Format::Msgpack => ShownFormat::Msgpack,
        Format::Fields => ShownFormat::Fields,
    }
}

/// Returns whether a type is the same as another, or has further fields at its end.
fn extends(new: &str, old: &str) -> bool {
    let ends = old.trim_end_matches(['}', '>', ']']).len()..old.len();
    let mut added = ends.filter_map(|at| new.strip_prefix(&old[..at])?.strip_suffix(&old[at..]));
    new == old || added.any(|added| added.trim_start_matches(',').starts_with('+'))
}

impl Restored {
    fn change(&self, state_key: &[u8], after: Option<&Vec<u8>>) -> Option<String> {
        let before = Some(self.entries.get(state_key)).filter(|before| *before != after)?;
        let (length, rest) = state_key.split_first_chunk()?;
        let (key, sub_key) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        let [before, after] = [before, after].map(|value| self.of.show(sub_key, value?));
        let is_keyed = self.descriptor.kind == StateKind::Keyed;
        let fields = [
            ("state", Some(Value::from(&*self.descriptor.name).to_string())),
            ("key", is_keyed.then(|| self.of.key.clone().unwrap_or_else(KeyType::unknown).show(key))),
            ("entry", before.as_ref().or(after.as_ref())?.entry.clone()),
            ("before", before.map(|entry| entry.value)),
            ("after", after.map(|entry| entry.value)),
        ];
        let fields: Vec<_> =
            fields.into_iter().filter_map(|(name, json)| Some(format!("\"{name}\":{}", json?))).collect();
        Some(format!("{{{}}}", fields.join(",")))
    }
}

#[doc(hidden)]
impl ReplayHost {
    pub fn new(capture: Capture) -> Self {
        let host = ToyHost::new(capture.max_parallelism);
        host.set_now_ms(capture.now_ms);
        Self { capture, host, states: RefCell::default(), timers: RefCell::default() }
    }

    /// Fills the states that the operators have declared.
    pub fn restore(&self, descriptors: &[StateDescriptor]) -> Result<()> {
        self.host.set_states(descriptors);
        for (id, descriptor) in (0..).zip(descriptors) {
            let StateDescriptor { node, name, fingerprint, .. } = descriptor;
            let uid = self.capture.operators.iter().find(|operator| operator.node == *node).map(|it| &it.uid);
            let captured = self.capture.states.iter().find(|state| Some(&state.uid) == uid && state.name == *name);
            if let Some(old) = captured.map(|state| &state.fingerprint).filter(|old| !extends(fingerprint, old)) {
                return Err(Error::msg(format_args!("state '{name}' was captured as {old}, and is now {fingerprint}")));
            }
            let mut batch = BatchWriter::new(false, true);
            for (state_key, value) in captured.iter().flat_map(|state| &state.entries) {
                batch.row(NO_TIMESTAMP, &state_key.0, &[&[1], &value.0[..]].concat());
            }
            self.host.put(id, batch.finish());
            let of = StateType::new(name, fingerprint);
            self.states.borrow_mut().push(Restored {
                descriptor: descriptor.clone(),
                of,
                entries: self.host.entries(id),
            });
        }
        Ok(())
    }

    /// Returns what has happened, after a flush. `format_of` looks up a node's port in the component's own graph.
    pub fn outcome(&self, format_of: impl Fn(u32, u32) -> Option<Format>) -> Result<Replayed> {
        if let Some(fault) = self.host.fault() {
            return Err(Error::msg(fault));
        }
        let mut replayed = Replayed { timers: self.timers.take(), ..Replayed::default() };
        for output in self.host.take_outputs() {
            let Output::Batch { node, port, bytes } = output else { continue };
            let is_own = self.capture.operators.iter().any(|operator| operator.node == node && !operator.is_offered());
            let format = format_of(node, port).filter(|_| is_own).map_or(ShownFormat::Raw, shown_format);
            for row in BatchReader::new(&bytes)?.rows() {
                let shown = show_record(row.key, row.payload, format, self.capture.has_json_strings);
                replayed
                    .output
                    .push(shown.printable.map(|text| format!("{} {text}", shown.text)).unwrap_or(shown.text));
            }
        }
        for (id, state) in (0..).zip(self.states.borrow().iter()) {
            let after = self.host.entries(id);
            let state_keys: BTreeSet<_> = state.entries.keys().chain(after.keys()).collect();
            replayed.state.extend(state_keys.into_iter().filter_map(|key| state.change(key, after.get(key))));
        }
        Ok(replayed)
    }
}

impl Host for ReplayHost {
    fn emit(&self, node: u32, port: u32, batch: &[u8]) {
        self.host.emit(node, port, batch);
    }

    fn emit_watermark(&self, _: u32, _: i64) {}

    fn get(&self, state: u32, keys: &[u8]) -> Vec<u8> {
        self.host.get(state, keys)
    }

    fn scan(&self, state: u32, prefix: &[u8], after: Option<&[u8]>, bytes_max: u32) -> Vec<u8> {
        self.host.scan(state, prefix, after, bytes_max)
    }

    fn put(&self, state: u32, changes: &[u8]) {
        self.host.put(state, changes);
    }

    fn set_timers(&self, node: u32, clock: Clock, changes: &[u8]) {
        self.host.set_timers(node, clock, changes);
        let keys = self.states.borrow().iter().find_map(|state| state.of.key.clone()).unwrap_or_else(KeyType::unknown);
        for row in BatchReader::new(changes).iter().flat_map(BatchReader::rows) {
            let change = if row.payload.starts_with(&[1]) { "set" } else { "deleted" };
            let timer = show_timer(clock == Clock::EventTime, row.timestamp, row.payload.get(1..).unwrap_or_default());
            self.timers.borrow_mut().push(format!(r#"{{"key":{},"{change}":{timer}}}"#, keys.show(row.key)));
        }
    }

    fn accumulate(&self, _: &[Addition<'_>]) {}

    fn now_ms(&self) -> i64 {
        self.host.now_ms()
    }

    fn subtask(&self) -> Subtask {
        let Capture { subtask: index, parallelism, max_parallelism, .. } = self.capture;
        Subtask { index, parallelism, max_parallelism }
    }

    fn log(&self, _: Level, message: &str) {
        eprintln!("{message}");
    }
}
