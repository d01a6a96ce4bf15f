//! The look-up join with a bounded table, which every subtask gets whole from one reader. Left rows wait until an empty
//! record says that the table is complete.

use millrace::Result;
use millrace::runtime::StateKind;
use sql_scalar::{Change, Evaluator};

use super::pair::{Join, JoinKind, Pair, push_joined};
use crate::codec::{Record, take};
use crate::keyed::{Context, Operator};
use crate::row_key::KeyReader;
use crate::state::{Cache, PagedState, Scope, States, Summaries};

/// The table's entry that says that it is complete. No encoded key begins with this byte.
const COMPLETE: &[u8] = &[255];
/// The size of a key's rows that are kept beside the table.
const FOUND_BYTES_MAX: usize = 4096;

pub struct BroadcastJoin {
    keys: [KeyReader; 2],
    table: PagedState,
    /// The rows of the keys that were asked for, unless they are many. Each has its length before it.
    found: Summaries<Box<[u8]>>,
    waiting: PagedState,
    /// The length of `waiting`, once it was counted.
    waiting_rows: Option<u32>,
    pair: Pair,
}

impl BroadcastJoin {
    /// The keys must not be empty.
    pub fn new(states: &mut States<'_, '_>, join: &Join, keys: &[Vec<usize>; 2]) -> Result<Self> {
        Ok(Self {
            keys: keys.each_ref().map(|columns| KeyReader::new(columns)),
            table: PagedState::on(states.declare("table", StateKind::Broadcast, false)),
            waiting: PagedState::on(states.declare("waiting", StateKind::List, false)),
            found: Summaries::default(),
            waiting_rows: None,
            pair: Pair::new(join)?,
        })
    }

    fn join(&mut self, row: &[u8], context: &mut Context) -> Result<()> {
        let is_inner = self.pair.kind == JoinKind::Inner;
        if !is_inner {
            self.pair.set(0, row)?;
        }
        let mut has_match = false;
        let mut join = |other: &[u8]| {
            if is_inner {
                return push_joined(0, [None, Some(row)], other, &mut context.output);
            }
            self.pair.set(1, other)?;
            if self.pair.matches()? {
                has_match = true;
                context.output.push(Change::insert(&self.pair.values))?;
            }
            Ok(())
        };
        let key = self.keys[0].read(row)?;
        if let Some(mut found) = self.found.get(key).map(|found| &found[..]) {
            while let Some(row) =
                take(&mut found).and_then(|length| found.split_off(..u32::from_le_bytes(length) as usize))
            {
                join(row)?;
            }
        } else {
            let mut found = Vec::new();
            let mut cursor = PagedState::seek(Scope { key: &[], prefix: key }, None);
            while let Some(entry) = self.table.next(&mut cursor)? {
                let row = entry.value();
                join(row)?;
                if found.len() <= FOUND_BYTES_MAX {
                    found.extend_from_slice(&(row.len() as u32).to_le_bytes());
                    found.extend_from_slice(row);
                }
            }
            if found.len() <= FOUND_BYTES_MAX {
                self.found.offer(key, found.into());
            }
        }
        if is_inner {
            return Ok(());
        }
        context.output.push(Change { before: None, after: self.pair.single(0, has_match) })
    }

    fn wait(&mut self, row: &[u8]) -> Result<()> {
        let mut position = self.waiting_rows.unwrap_or(0);
        if self.waiting_rows.is_none() {
            let mut cursor = PagedState::seek(Scope::default(), None);
            while self.waiting.next(&mut cursor)?.is_some() {
                position += 1;
            }
        }
        self.waiting.put(Scope::default(), &position.to_be_bytes(), &[row]);
        self.waiting_rows = Some(position + 1);
        Ok(())
    }

    fn complete(&mut self, context: &mut Context) -> Result<()> {
        self.table.put(Scope::default(), COMPLETE, &[&[1]]);
        let mut cursor = PagedState::seek(Scope::default(), None);
        while let Some(entry) = self.waiting.next(&mut cursor)? {
            self.join(entry.value(), context)?;
        }
        self.waiting.clear(Scope::default());
        Ok(())
    }
}

impl Operator for BroadcastJoin {
    fn take_filter(&mut self) -> Option<Evaluator> {
        self.pair.take_inner_condition()
    }

    fn process(&mut self, input: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        let is_complete = self.table.get(Scope::default(), COMPLETE)?.is_some();
        for record in records {
            match (input, record.after) {
                (0, _) if is_complete => self.join(record.inserted()?, context)?,
                (0, _) => self.wait(record.inserted()?)?,
                (_, None) => self.complete(context)?,
                (_, Some(row)) => {
                    self.found.release();
                    self.table.put(
                        Scope { key: &[], prefix: self.keys[1].read(row)? },
                        &context.next_sequence().to_be_bytes(),
                        &[row],
                    );
                }
            }
        }
        Ok(())
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        vec![&mut self.table, &mut self.found, &mut self.waiting]
    }
}
