//! A table's watermark. The host keeps the largest one of each split, so this step only has to know its batch.

use std::borrow::Cow;
use std::rc::Rc;

use millrace::batch::BatchWriter;
use millrace::host::{Addition, Host};
use millrace::{Accumulated, Result};
use sql_scalar::{Chunk, Evaluator, Tag, Value};

use super::changes::{Changes, End, Kind, Receiver, Receivers};
use crate::skipping::{FailedRow, Skipper};
use crate::time::millis;

pub(super) struct Watermarks {
    pub host: Rc<dyn Host>,
    pub node: u32,
    pub watermark: Evaluator,
    pub largest: Option<i64>,
    pub is_previewing: bool,
    pub skipper: Skipper,
    pub failed_row: FailedRow,
    pub next: Receivers,
}

impl Receiver for Watermarks {
    fn receive(&mut self, changes: Changes<'_>) -> Result<()> {
        let mut rows = Cow::from(changes.chunk.rows);
        if !changes.has_only_inserts() {
            rows.to_mut().retain(|row| changes.kinds[*row] == Kind::Insert);
        }
        let watermarks = match self.watermark.eval_chunk(Chunk { rows: &rows, ..changes.chunk }) {
            Err(_) if changes.has_several() => return changes.one_by_one(|change| self.receive(change)),
            Err(error) if !self.is_previewing && changes.deletes_key(&self.failed_row) => {
                self.skipper.leave_out(error)?;
                return changes.send_as_deletes(&mut self.next);
            }
            watermarks => watermarks?,
        };
        // A row without a watermark still shows that the split is not idle.
        let mut largest = self.largest.unwrap_or(i64::MIN);
        let tags = watermarks.tags();
        let words = watermarks.words();
        let timestamp_max = self.host.timestamp_max();
        let mut ignored = 0;
        for &row in rows.iter() {
            let watermark = if tags[row] == Tag::Millis {
                words[row]
            } else if let Value::Timestamp(millis, _) = watermarks.value(row) {
                millis
            } else {
                continue;
            };

            if watermark > timestamp_max {
                ignored += 1;
            } else {
                largest = largest.max(watermark);
            }
        }

        if ignored > 0 {
            let added = Accumulated::LongCounter(ignored);
            self.host.accumulate(&[Addition { node: self.node, name: "numFutureTimestampsIgnored", added }]);
        }
        self.largest = Some(largest);
        if !self.is_previewing {
            return self.next.receive(changes);
        }

        // Rows leave SQL's operators without timestamps, so one empty record tells the host the earliest time.
        let times = rows.iter().filter_map(|row| millis(&watermarks.value(*row)).ok());
        let mut batch = BatchWriter::new(true, false);
        batch.row(times.min().unwrap_or(i64::MAX), &[], &[]);
        self.host.emit(self.node, 0, batch.finish());
        Ok(())
    }

    fn end(&mut self, end: End) {
        self.is_previewing |= end == End::BeforePreviews;
        self.next.end(end);
        if let Some(watermark) = if end == End::OfInput { Some(i64::MAX) } else { self.largest.take() } {
            self.host.emit_watermark(self.node, watermark);
        }
    }
}
