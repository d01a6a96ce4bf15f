//! Functions of two streams. The streams become one, in which the records of the second have a mark.

use millrace::bulk::{BulkFunction, Records};
use millrace::{ProcessContext, Result, Stream};

use super::chain::{Call, Head, needs_no_times};
use super::plain::take;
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

/// Appends an event: the index of its key, its record, its timestamp, and its cause unless that is the first stream.
pub(crate) fn push_event(key: Option<usize>, record: &str, time: Option<i64>, cause: Option<&str>, out: &mut Json) {
    out.push('[');
    match key {
        Some(key) => out.push_str(itoa::Buffer::new().format(key)),
        None => out.push_str("null"),
    }
    out.push(',');
    out.push_str(record);
    out.push(',');
    json::push_time(time, out);
    if let Some(cause) = cause {
        out.push(',');
        json::quote(cause, out);
    }
    out.push(']');
}

/// A function of one or two streams without keys.
pub(crate) struct Process {
    pub function: Function,
    pub head: Option<Head>,
    pub has_end: bool,
    pub states: Declared,
    pub cache: u64,
    pub is_broadcast: bool,
}

impl Process {
    fn call(&self, call: &Call, events: &str, now: i64) -> Result<String> {
        let start = call.input_start();
        let times = format!("\"watermark\":null,\"now\":{now}{}", self.states.fields());
        let input = if self.head.is_some() {
            let cache = self.cache;
            format!("{start}\"cache\":{cache},\"save\":0,\"keep\":0,{times},\"keys\":[],\"events\":{events}}}")
        } else {
            format!("{start}\"keys\":[],\"events\":{events},{times}}}")
        };
        self.states.call(&self.function, &input)
    }
}

impl BulkFunction<Json, Json> for Process {
    fn process(&self, records: Records<'_, Json>, context: &mut ProcessContext<Json>) -> Result<()> {
        let second = if self.is_broadcast { "broadcast" } else { "second" };
        for records in records.chunks(self.function.batch) {
            let events = json::array_of(records.values.iter().enumerate(), |(index, record), out| {
                let (record, cause) = of_second(record).map_or((&**record, None), |record| (record, Some(second)));
                push_event(None, record, records.time(index), cause, out);
            });

            let call = Call::new(self.head.as_ref(), context.outputs().links(), records.values.len());
            let answer = self.call(&call, &events, context.processing_time());
            take(&call, answer, &|index| records.time(index), context)?;
        }
        Ok(())
    }

    fn on_end(&self, context: &mut ProcessContext<Json>) -> Result<()> {
        if !self.has_end {
            return Ok(());
        }
        let time = context.timestamp();
        let call = Call::new(self.head.as_ref(), context.outputs().links().take_while(needs_no_times), 1);
        let answer = self.call(&call, r#"[[null,null,null,"end"]]"#, context.processing_time());
        take(&call, answer, &|_| time, context)
    }
}
