//! The heads without state: they decode the records of a source, or the responses of a function or a look-up.

use std::rc::Rc;

use millrace::batch::BatchReader;
use millrace::host::Host;
use millrace::raw::{RawContext, RawOperator};
use millrace::{Clock, Result};
use sql_scalar::Change;
use sql_tables::{Decoder, Unread};

use crate::counters::Dropped;
use crate::remote::Messages;
use crate::skipping::Skipper;
use crate::steps::{Output, StepTree};

/// The host turns to this split in an instance that only finds out at which times splits begin.
const PREVIEW_SPLIT: u32 = u32::MAX;

pub enum Input {
    /// `upsert_key` is the primary key of a source of upserts.
    Source {
        decoder: Box<dyn Decoder>,
        upsert_key: Option<Vec<usize>>,
    },
    /// Each record is a row without columns.
    Unit,
    Responses(Messages),
}

struct Stateless {
    host: Rc<dyn Host>,
    node: u32,
    input: Input,
    output: Output,
    skipper: Skipper,
    watermark: i64,
}

pub fn open(context: &RawContext<'_>, input: Input, steps: &StepTree) -> Result<Box<dyn RawOperator>> {
    let host = Rc::clone(&context.host);
    let skipper = Skipper::new(context, steps.takes_changes);
    Ok(Box::new(Stateless {
        host,
        skipper,
        node: context.node,
        input,
        output: steps.open(context)?,
        watermark: i64::MIN,
    }))
}

/// Drops the earlier row of an upsert that keeps its key. It is incomplete, so it could pass for equal to the new row.
fn without_partial_row<'a>(change: Change<'a>, key: &[usize]) -> Change<'a> {
    match (change.before, change.after) {
        (Some(before), Some(after)) if key.iter().all(|column| before[*column] == after[*column]) => {
            Change::insert(after)
        }
        _ => change,
    }
}

impl RawOperator for Stateless {
    fn process(&mut self, _: u32, batch: &BatchReader<'_>) -> Result<()> {
        sql_scalar::set_now(self.host.now_ms());
        sql_scalar::set_watermark(self.watermark);
        let mut records = batch.rows();
        loop {
            if let Input::Source { decoder, upsert_key: None } = &mut self.input {
                self.output.fill(&mut **decoder, &mut records)?;
            }
            let position = (batch.len() - records.len()) as u32;
            let Some(row) = records.next() else { break };
            match &mut self.input {
                Input::Source { decoder, upsert_key } => {
                    let mut next = match decoder.decode(row.timestamp, row.payload) {
                        Ok(change) => Some(change),
                        Err(error) => match decoder.unread() {
                            Unread::Record if self.host.reject(self.node, position, &error.to_string()) => None,
                            Unread::Record => return Err(error),
                            // The source may set the record aside itself, as Kafka does with a dead-letter topic.
                            Unread::Half { rest }
                                if !self.skipper.is_active()
                                    && self.host.reject(self.node, position, &error.to_string()) =>
                            {
                                Some(rest)
                            }
                            Unread::Half { rest } => {
                                self.skipper.leave_out(error)?;
                                Some(rest)
                            }
                            Unread::LostChange => {
                                self.skipper.require_record();
                                return Err(error);
                            }
                        },
                    };
                    while let Some(change) = next {
                        if change.before.is_some() {
                            self.skipper.require_record();
                        }
                        self.output.push(upsert_key.as_ref().map_or(change, |key| without_partial_row(change, key)))?;
                        next = decoder.more();
                    }
                }
                Input::Unit => self.output.push(Change::insert(&[]))?,
                Input::Responses(messages) => {
                    let [before, after] = messages.response(row.payload)?;
                    if before.is_some() {
                        self.skipper.require_record();
                    }
                    self.output.push_answered([before, after])?;
                }
            }
        }
        self.output.end_call()?;

        let mut dropped = Dropped::default();
        if let Input::Source { decoder, .. } = &mut self.input {
            decoder.report_missing_fields();
            dropped.records = decoder.take_skipped();
        }
        dropped.report(&*self.host, self.node);
        Ok(())
    }

    fn timers(&mut self, _: Clock, _: &BatchReader<'_>) -> Result<()> {
        Ok(())
    }

    fn watermark(&mut self, timestamp: i64) -> Result<()> {
        self.watermark = timestamp;
        if timestamp == i64::MAX {
            self.output.end_input();
        }
        Ok(())
    }

    fn set_watermark(&mut self, timestamp: i64) {
        self.watermark = timestamp;
    }

    fn turn(&mut self, split: u32) {
        if split == PREVIEW_SPLIT {
            self.output.begin_previews();
        }
    }

    fn flush(&mut self) {}
}
