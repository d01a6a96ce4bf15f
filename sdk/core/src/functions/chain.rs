//! Runs consecutive functions in one call, and emits the records of a reply (`PROTOCOL.md`).

use std::fmt::Write;

use millrace::bulk::{Chained, Link, LinkKind, Outputs, Records, RunChain};
use millrace::{Error, OutputTag, Result};
use millrace_inspect::tags::canonical;

use super::{Emitted, Reply, check_count};
use crate::json::{self, Json};
use crate::layer::Function;
use crate::settings::{SHARING_EDITION, Settings};

/// How a function that starts a chain is called.
#[derive(Clone)]
pub(crate) struct Head {
    /// Whether functions pass their objects on without encoding them.
    shares_records: bool,
    is_test: bool,
}

impl Head {
    pub fn new(settings: &Settings) -> Self {
        Self { shares_records: settings.edition >= Some(SHARING_EDITION), is_test: settings.test.is_some() }
    }

    /// Returns whether a chain may have several links of a kind.
    const fn may_repeat(&self, kind: LinkKind) -> bool {
        match kind {
            // A reply has the latest time of only one operator.
            LinkKind::Timestamps { .. } => false,
            // A second flat map multiplies the size of a reply, but shared objects may be impossible to encode.
            LinkKind::FlatMap => self.shares_records,
            LinkKind::Map | LinkKind::Filter | LinkKind::Key => true,
        }
    }
}

/// One call of a function, with the chain that follows it.
pub(crate) struct Call {
    /// `None` if the function does not start a chain.
    links: Option<Vec<Link>>,
    checks: bool,
    /// The number of records, events or windows.
    inputs: usize,
}

impl Call {
    /// Prepares a call that runs as many of the following links as it can.
    pub fn new(head: Option<&Head>, following: impl IntoIterator<Item = Link>, inputs: usize) -> Self {
        let Some(head) = head else { return Self { links: None, checks: false, inputs } };

        let mut links: Vec<Link> = Vec::new();
        for link in following {
            let is_repeated = links.iter().any(|earlier| name_of(earlier.kind) == name_of(link.kind));
            if is_repeated && !head.may_repeat(link.kind) {
                break;
            }
            links.push(link);
        }
        Self { links: Some(links), checks: head.shares_records && head.is_test, inputs }
    }

    /// Notes that the function has handled only its first inputs.
    pub fn end_after(&mut self, handled: usize) -> Result<()> {
        if !(1..=self.inputs).contains(&handled) {
            return Err(json::fault(format_args!("{handled} of {} events were handled", self.inputs)));
        }
        self.inputs = handled;
        Ok(())
    }

    fn has(&self, kind: LinkKind) -> bool {
        self.links.iter().flatten().any(|link| link.kind == kind)
    }

    /// Returns the start of the input object, ready for its next field.
    pub fn input_start(&self) -> String {
        let Some(links) = &self.links else { return "{".to_owned() };
        let steps =
            json::array_of(links, |link, out| _ = write!(out, "[\"{}\",{}]", name_of(link.kind), link.function));
        format!("{{\"steps\":{steps},\"checks\":{},", self.checks)
    }

    /// Attributes the failure of a step to that step's operator.
    pub fn failed(&self, error: Error, outputs: &mut Outputs<'_, Json>) -> Error {
        match failed_step(&error).filter(|_| self.links.is_some()) {
            Some((step, error)) => {
                outputs.blame(step, &error);
                error
            }
            None => error,
        }
    }

    /// Emits the records of a reply. `time_of` returns the timestamp of an input.
    pub fn emit(
        &self,
        reply: &Reply<'_>,
        time_of: &dyn Fn(usize) -> Option<i64>,
        outputs: &mut Outputs<'_, Json>,
    ) -> Result<()> {
        if self.links.is_some() {
            return self.emit_columns(reply, None, time_of, outputs);
        }

        check_count(reply.outputs.len(), self.inputs)?;
        for (input, emitted) in reply.outputs.iter().enumerate() {
            for Emitted(record, time, tag) in emitted {
                let record = record.get().to_owned();
                match tag {
                    Some(tag) => outputs.side(&OutputTag::new(&**tag), record, time_of(input)),
                    None => outputs.collect(record, time.or_else(|| time_of(input))),
                }
            }
        }
        Ok(())
    }

    /// `inspected` holds the inputs if the chain has no map or flat map. The reply then has only the records that changed.
    fn emit_columns(
        &self,
        reply: &Reply<'_>,
        inspected: Option<&[Json]>,
        time_of: &dyn Fn(usize) -> Option<i64>,
        outputs: &mut Outputs<'_, Json>,
    ) -> Result<()> {
        let mut origins = reply.from.iter().chain(reply.sides.iter().map(|(input, ..)| input));
        if let Some(input) = origins.find(|input| **input >= self.inputs) {
            return Err(json::fault(format_args!("a record is from input {input} of {}", self.inputs)));
        }
        if inspected.is_none() {
            check_count(reply.records.len(), reply.from.len())?;
        }

        let count = self.links.as_ref().map_or(0, Vec::len);
        let mut keys = Vec::new();
        if self.has(LinkKind::Key) {
            keys = keys_of(reply, reply.from.len()).inspect_err(|error| outputs.blame(count - 1, error))?;
        }

        for (input, tag, record) in &reply.sides {
            outputs.side(&OutputTag::new(tag), record.get().to_owned(), time_of(*input));
        }

        let records = reply.from.iter().enumerate().map(|(row, input)| {
            let record = match (inspected, reply.records.get(row)) {
                (Some(inputs), None | Some(&"null")) => inputs[*input].as_str(),
                _ => reply.records[row],
            };
            let own_time = reply.times.get(row).copied().flatten();
            (record.to_owned(), own_time.or_else(|| time_of(*input)))
        });
        outputs.collect_chained(count, Chained { records: records.collect(), keys, latest_ms: reply.latest });
        Ok(())
    }
}

/// Returns whether a link can follow a function that is not told the timestamps of its output.
pub(crate) fn needs_no_times(link: &Link) -> bool {
    link.kind != LinkKind::Timestamps { has_times: true }
}

const fn name_of(kind: LinkKind) -> &'static str {
    match kind {
        LinkKind::Map => "map",
        LinkKind::FlatMap => "flatMap",
        LinkKind::Filter => "filter",
        LinkKind::Timestamps { .. } => "timestamps",
        LinkKind::Key => "key",
    }
}

/// Splits an error such as `@1 KeyError` into the index of the step and the rest.
fn failed_step(error: &Error) -> Option<(usize, Error)> {
    let text = error.to_string();
    let (step, message) = text.strip_prefix('@')?.split_once(' ')?;
    Some((step.parse().ok()?, Error::msg(message)))
}

fn keys_of(reply: &Reply<'_>, records: usize) -> Result<Vec<Json>> {
    check_count(reply.keys.len(), records)?;
    reply.keys.iter().map(|key| Ok(canonical(key.get())?)).collect()
}

/// The plan's function for chains that start with records from the bridge.
#[derive(Clone)]
pub(crate) struct Runner {
    pub function: Function,
    pub head: Head,
}

impl Runner {
    fn call(&self, call: &Call, records: &Records<'_, Json>) -> Result<String> {
        let times = if call.has(LinkKind::Timestamps { has_times: true }) { records.times } else { &[] };

        let mut input = call.input_start();
        input.push_str("\"times\":");
        json::push_array(times, &mut input, |time, out| json::push_time(Some(*time), out));
        input.push_str(",\"records\":");
        input.reserve(records.values.iter().map(|record| record.len() + 1).sum::<usize>() + "[]}".len());
        json::push_array(records.values, &mut input, |record, out| out.push_str(record));
        input.push('}');
        self.function.call(&input)
    }

    /// Returns the function of an operator that is a link.
    pub fn operator(self) -> RunChain<Json> {
        Box::new(move |records, outputs| {
            for records in records.chunks(self.function.batch) {
                let call = Call::new(Some(&self.head), outputs.links(), records.values.len());
                let answer = self.call(&call, &records).map_err(|error| call.failed(error, outputs))?;

                let only_inspects = !call.has(LinkKind::Map) && !call.has(LinkKind::FlatMap);
                let inspected = only_inspects.then_some(records.values);
                call.emit_columns(&Reply::read(&answer)?, inspected, &|input| records.time(input), outputs)?;
            }
            Ok(())
        })
    }

    fn call_alone(&self, link: Link, records: &Records<'_, Json>) -> Result<String> {
        let call = Call::new(Some(&self.head), [link], records.values.len());
        self.call(&call, records).map_err(|error| failed_step(&error).map_or(error, |(_, error)| error))
    }

    /// Runs only a key selector.
    pub fn keys(&self, function: u32, values: &[Json]) -> Result<Vec<Json>> {
        if values.is_empty() {
            return Ok(Vec::new());
        }
        let answer = self.call_alone(Link { kind: LinkKind::Key, function }, &Records { values, times: &[] })?;
        keys_of(&Reply::read(&answer)?, values.len())
    }

    /// Runs only a timestamp function.
    pub fn timestamps(&self, link: Link, records: &Records<'_, Json>) -> Result<Vec<i64>> {
        let answer = self.call_alone(link, records)?;
        let reply = Reply::read(&answer)?;
        let time_of = |row: usize| reply.times.get(row).copied().flatten().or_else(|| records.time(row));
        Ok((0..records.values.len()).filter_map(time_of).collect())
    }
}
