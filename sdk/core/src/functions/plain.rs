//! Functions without keys.

use std::fmt::Write;

use millrace::bulk::Records;
use millrace::{ProcessContext, Result};
use millrace_inspect::tags::{MARKER, canonical};

use super::chain::Call;
use super::{Accumulators, Reply, accumulate, check_count};
use crate::json::{self, Json, Raw};
use crate::layer::Function;

type Context = ProcessContext<Json>;

impl Accumulators for Context {
    fn accumulator<A: millrace::Accumulator>(&self, name: &str) -> Result<A> {
        Self::accumulator(self, name)
    }
}

/// Takes the answer of a call: emits its records and updates the accumulators. `time_of` returns an input's timestamp.
pub(crate) fn take(
    call: &Call,
    answer: Result<String>,
    time_of: &dyn Fn(usize) -> Option<i64>,
    context: &mut Context,
) -> Result<()> {
    let answer = answer.map_err(|error| call.failed(error, &mut context.outputs()))?;
    let reply = Reply::read(&answer)?;
    call.emit(&reply, time_of, &mut context.outputs())?;
    accumulate(context, &reply.accumulated)
}

/// Wraps a function so that it gets at most `batch` records at once.
fn in_batches(
    batch: usize,
    function: impl Fn(Records<'_, Json>, &mut Context) -> Result<()>,
) -> impl Fn(Records<'_, Json>, &mut Context) -> Result<()> {
    move |records, context| records.chunks(batch).try_for_each(|records| function(records, context))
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
        let call = Call::new(None, [], records.values.len());
        take(&call, function.call(&with_times(&records)), &|index| records.time(index), context)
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
