//! Calls without state: one for each record, or one for each closed window.

use millrace::bulk::Records;
use millrace::{Clock, ProcessContext, Result};

use super::calls::{Calls, Rules, read_answers, times_field};
use super::keyed::RUN_BYTES;
use super::process::Process;
use crate::functions::windows::Ended;
use crate::json::Json;

type Context = ProcessContext<Vec<u8>>;

pub(super) struct Stateless {
    pub process: Process,
    pub rules: Rules,
    pub clock: Option<Clock>,
    pub batch_size: usize,
}

impl Stateless {
    pub fn call_for_records(&self, records: Records<'_, Json>, context: &mut Context) -> Result<()> {
        let now = context.processing_time();

        self.run(&records, context, |input, index| {
            input.begin("null", "null", [records.values[index].as_str()]);
            match self.clock {
                Some(Clock::EventTime) => input.field("times", times_field([records.time(index)])?),
                Some(Clock::ProcessingTime) => input.field("now", now),
                None => {}
            }
            Ok(())
        })
    }

    pub fn call_for_windows(&self, windows: Records<'_, Ended>, context: &mut Context) -> Result<()> {
        self.run(&windows, context, |input, index| {
            let (key, (start, end), (_, records)) = &windows.values[index];
            // An upgrade marks stored records with a carriage return, at which some languages would end the line.
            input.begin(key, "null", [records.replace('\r', " ").as_str()]);
            input.field("window", format_args!("{{\"start\":{start},\"end\":{end}}}"));
            Ok(())
        })
    }

    /// Makes one call for each item. `begin` writes the fields of the call for the item at an index.
    fn run<T>(
        &self,
        items: &Records<'_, T>,
        context: &mut Context,
        begin: impl Fn(&mut Calls, usize) -> Result<()>,
    ) -> Result<()> {
        let mut first = 0;
        while first < items.values.len() {
            let mut input = Calls::default();
            for index in (first..items.values.len()).take(self.batch_size) {
                begin(&mut input, index)?;
                input.end();
                if input.size_bytes() >= RUN_BYTES {
                    break;
                }
            }

            let output = input.send(&self.process)?;
            for (index, answer) in (first..).zip(read_answers(&output, &self.rules)?) {
                for (record, time) in answer.records {
                    context.turn_to(time.or(items.time(index)));
                    context.collect(record);
                }
            }
            first += input.len();
        }
        Ok(())
    }
}
