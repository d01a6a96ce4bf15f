//! Functions of two streams. The streams become one, in which the records of the second have a mark.

use std::fmt::Write;

use millrace::bulk::Records;
use millrace::{ProcessContext, Result, Stream};

use super::plain::{in_batches, take};
use super::states::Declared;
use crate::json::{self, Json};
use crate::layer::Function;

/// No JSON value begins with this.
const MARK: char = '+';

/// Returns the records of the second stream, ready to be merged with the first.
pub(crate) fn marked(second: &Stream<Json>) -> Stream<Json> {
    second.map(|record| format!("{MARK}{record}")).name("Second").beside_its_input().keeping_partitions()
}

/// Returns a record without its mark, if it is from the second stream.
pub(crate) fn of_second(record: &str) -> Option<&str> {
    record.strip_prefix(MARK)
}

pub(crate) type Keys = dyn Fn(&[Json]) -> Result<Vec<Json>>;

/// Returns a function that gives each record the key that the function of its stream selects.
pub(crate) fn keys(first: Box<Keys>, second: Box<Keys>) -> impl Fn(&[Json]) -> Result<Vec<Json>> {
    move |records| {
        let firsts: Vec<Json> = records.iter().filter(|record| of_second(record).is_none()).cloned().collect();
        let seconds: Vec<Json> = records.iter().filter_map(|record| of_second(record)).map(str::to_owned).collect();
        let mut keys = [first(&firsts)?.into_iter(), second(&seconds)?.into_iter()];
        Ok(records.iter().filter_map(|record| keys[usize::from(of_second(record).is_some())].next()).collect())
    }
}

/// Wraps a function of two streams without keys.
pub(crate) fn process(
    function: Function,
    states: Declared,
    is_broadcast: bool,
) -> impl Fn(Records<'_, Json>, &mut ProcessContext<Json>) -> Result<()> {
    let second = if is_broadcast { ",\"broadcast\"" } else { ",\"second\"" };
    in_batches(function.batch, move |records, context| {
        let events = json::array_of(records.values.iter().enumerate(), |(index, record), out| {
            let (record, cause) = of_second(record).map_or((record.as_str(), ""), |record| (record, second));
            let time = records.time(index).map_or_else(|| "null".to_owned(), |time| time.to_string());
            // Writing to a string does not fail.
            let _ = write!(out, "[null,{record},{time}{cause}]");
        });
        let now = context.processing_time();
        let input = format!("{{\"keys\":[],\"events\":{events},\"watermark\":null,\"now\":{now}{}}}", states.field);
        let answer = states.call(&function, &input)?;
        take(json::read(&answer)?, records.values.len(), |index| records.time(index), context)
    })
}
