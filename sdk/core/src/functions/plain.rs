//! Functions without keys.

use std::fmt::Write;

use millrace::bulk::Records;
use millrace::{OutputTag, ProcessContext, Result};
use millrace_inspect::tags::{MARKER, canonical};

use super::{Accumulators, Emitted, Reply, accumulate, check_count};
use crate::json::{self, Json, Raw};
use crate::layer::Function;

type Context = ProcessContext<Json>;

impl Accumulators for Context {
    fn accumulator<A: millrace::Accumulator>(&self, name: &str) -> Result<A> {
        Self::accumulator(self, name)
    }
}

/// Emits one output of a function for the context's current record.
fn emit(context: &mut Context, Emitted(value, time, tag): Emitted<'_>) {
    let value = value.get().to_owned();
    match (tag, time) {
        (Some(tag), _) => context.output(&OutputTag::new(tag), value),
        (None, Some(time)) => context.collect_at(value, time),
        (None, None) => context.collect(value),
    }
}

/// Emits the records of a reply and updates the accumulators. `time` returns the timestamp of an input record.
pub(crate) fn take(
    reply: Reply<'_>,
    records: usize,
    time: impl Fn(usize) -> Option<i64>,
    context: &mut Context,
) -> Result<()> {
    check_count(reply.outputs.len(), records)?;
    for (index, outputs) in reply.outputs.into_iter().enumerate() {
        context.turn_to(time(index));
        outputs.into_iter().for_each(|output| emit(context, output));
    }
    accumulate(context, &reply.accumulated)
}

/// Wraps a function so that it gets at most `batch` records at once.
pub(crate) fn in_batches(
    batch: usize,
    function: impl Fn(Records<'_, Json>, &mut Context) -> Result<()>,
) -> impl Fn(Records<'_, Json>, &mut Context) -> Result<()> {
    move |records, context| {
        let mut times = records.times.chunks(batch);
        let mut batches = records.values.chunks(batch);
        batches.try_for_each(|values| function(Records { values, times: times.next().unwrap_or_default() }, context))
    }
}

pub(crate) fn map(function: Function) -> impl Fn(Records<'_, Json>, &mut Context) -> Result<()> {
    in_batches(function.batch, move |records, context| {
        let answer = function.call(&json::array(records.values))?;
        let values: Vec<Raw<'_>> = json::read(&answer)?;
        check_count(values.len(), records.values.len())?;
        for (index, value) in values.into_iter().enumerate() {
            context.turn_to(records.time(index));
            context.collect(value.get().to_owned());
        }
        Ok(())
    })
}

pub(crate) fn flat_map(function: Function) -> impl Fn(Records<'_, Json>, &mut Context) -> Result<()> {
    in_batches(function.batch, move |records, context| {
        let answer = function.call(&json::array(records.values))?;
        let lists: Vec<Vec<Raw<'_>>> = json::read(&answer)?;
        check_count(lists.len(), records.values.len())?;
        for (index, values) in lists.into_iter().enumerate() {
            context.turn_to(records.time(index));
            values.into_iter().for_each(|value| context.collect(value.get().to_owned()));
        }
        Ok(())
    })
}

pub(crate) fn filter(function: Function) -> impl Fn(Records<'_, Json>, &mut Context) -> Result<()> {
    in_batches(function.batch, move |records, context| {
        let answer = function.call(&json::array(records.values))?;
        let kept: Vec<bool> = json::read(&answer)?;
        check_count(kept.len(), records.values.len())?;
        for (index, value) in records.values.iter().enumerate().filter(|(index, _)| kept[*index]) {
            context.turn_to(records.time(index));
            context.collect(value.clone());
        }
        Ok(())
    })
}

fn with_times(records: &Records<'_, Json>) -> Json {
    json::array_of(records.values.iter().enumerate(), |(index, value), out| {
        // Writing to a string does not fail.
        let _ = match records.time(index) {
            Some(time) => write!(out, "[{value},{time}]"),
            None => write!(out, "[{value},null]"),
        };
    })
}

pub(crate) fn process(function: Function) -> impl Fn(Records<'_, Json>, &mut Context) -> Result<()> {
    in_batches(function.batch, move |records, context| {
        let answer = function.call(&with_times(&records))?;
        take(json::read(&answer)?, records.values.len(), |index| records.time(index), context)
    })
}

/// Wraps a function that returns the key of each record.
pub(crate) fn keys(function: Function) -> impl Fn(&[Json]) -> Result<Vec<Json>> {
    move |records| {
        if records.is_empty() {
            return Ok(Vec::new());
        }
        let answer = function.call(&json::array(records))?;
        let keys: Vec<Raw<'_>> = json::read(&answer)?;
        keys.into_iter().map(|key| Ok(canonical(key.get())?)).collect()
    }
}

/// Wraps a function that returns the timestamp of each record.
pub(crate) fn timestamps(function: Function, has_times: bool) -> impl Fn(Records<'_, Json>) -> Result<Vec<i64>> {
    move |records| {
        json::read(&function.call(&if has_times { with_times(&records) } else { json::array(records.values) })?)
    }
}

/// Wraps a function that returns the subtask of each record.
pub(crate) fn subtasks(function: Function) -> impl Fn(&[Json], u32) -> Result<Vec<i64>> {
    move |records, count| json::read(&function.call(&json::array(records.iter().map(|it| format!("[{it},{count}]"))))?)
}

/// Returns the keys of records that are their own keys. Those with tags go through a selector.
pub(crate) fn own_keys(records: &[Json], select: impl Fn(&[Json]) -> Result<Vec<Json>>) -> Result<Vec<Json>> {
    let is_tagged = |record: &Json| !record.starts_with('"') && record.contains(MARKER);
    let tagged: Vec<Json> = records.iter().filter(|record| is_tagged(record)).cloned().collect();
    let mut selected = if tagged.is_empty() { Vec::new() } else { select(&tagged)? }.into_iter();
    let key = |record| is_tagged(record).then(|| selected.next()).flatten().map_or_else(|| Ok(canonical(record)?), Ok);
    records.iter().map(key).collect()
}
