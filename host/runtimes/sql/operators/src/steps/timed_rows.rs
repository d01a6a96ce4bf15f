//! Skips and counts the rows that have no event time, before an operator that would fail on them.

use std::rc::Rc;

use millrace::Result;
use millrace::host::Host;
use sql_scalar::{Chunk, Tag};

use super::changes::{Changes, End, Receiver, Receivers};
use crate::counters::Dropped;

pub(super) struct TimedRows {
    pub host: Rc<dyn Host>,
    pub node: u32,
    pub column: usize,
    pub next: Receivers,
}

impl Receiver for TimedRows {
    fn receive(&mut self, changes: Changes<'_>) -> Result<()> {
        let tags = changes.chunk.columns[self.column].tags();
        let has_time = |row: &usize| tags[*row] != Tag::Null;
        if changes.chunk.rows.iter().all(has_time) {
            return self.next.receive(changes);
        }

        let rows: Vec<usize> = changes.chunk.rows.iter().copied().filter(has_time).collect();
        let records = (changes.chunk.rows.len() - rows.len()) as i64;
        Dropped { records, ..Dropped::default() }.report(&*self.host, self.node);

        if rows.is_empty() {
            return Ok(());
        }
        self.next.receive(Changes { chunk: Chunk { rows: &rows, ..changes.chunk }, ..changes })
    }

    fn end(&mut self, end: End) {
        self.next.end(end);
    }
}
