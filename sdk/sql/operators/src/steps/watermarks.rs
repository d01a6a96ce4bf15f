//! A table's watermark. The host keeps the largest one of each split, so this step only has to know its batch.

use std::borrow::Cow;
use std::rc::Rc;

use millrace::Result;
use millrace::host::Host;
use sql_scalar::{Chunk, Evaluator, Tag, Value};

use super::changes::{Changes, End, Kind, Receiver, Receivers};

pub(super) struct Watermarks {
    pub host: Rc<dyn Host>,
    pub node: u32,
    pub watermark: Evaluator,
    pub largest: Option<i64>,
    pub next: Receivers,
}

impl Receiver for Watermarks {
    fn receive(&mut self, changes: Changes<'_>) -> Result<()> {
        let mut rows = Cow::from(changes.chunk.rows);
        if changes.kinds.iter().fold(false, |any, kind| any | (*kind != Kind::Insert)) {
            rows.to_mut().retain(|row| changes.kinds[*row] == Kind::Insert);
        }
        let watermarks = match self.watermark.eval_chunk(Chunk { rows: &rows, ..changes.chunk }) {
            Err(_) if changes.has_several() => return changes.one_by_one(|change| self.receive(change)),
            watermarks => watermarks?,
        };
        // A row without a watermark still shows that the split is not idle.
        let mut largest = self.largest.unwrap_or(i64::MIN);
        let tags = watermarks.tags();
        let words = watermarks.words();
        for &row in rows.iter() {
            if tags[row] == Tag::Millis {
                largest = largest.max(words[row]);
            } else if let Value::Timestamp(millis, _) = watermarks.value(row) {
                largest = largest.max(millis);
            }
        }
        self.largest = Some(largest);
        self.next.receive(changes)
    }

    fn end(&mut self, end: End) {
        self.next.end(end);
        if let Some(watermark) = if end == End::OfInput { Some(i64::MAX) } else { self.largest.take() } {
            self.host.emit_watermark(self.node, watermark);
        }
    }
}
