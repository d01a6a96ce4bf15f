//! Top-1 and deduplication of an input without deletes. A batch changes each key's row at most once.
//!
//! A key's state is the length of its best row's sort key in four bytes, that key, and the row.

use millrace::Result;
use sql_scalar::Value;

use super::top_n::Ranks;
use crate::codec::{PartialDecoder, Record, take};
use crate::keyed::{Context, Operator};
use crate::sort_key;
use crate::state::{Cache, States, Table, compare};

pub struct TopOne {
    ranks: Ranks,
    best: Table,
    decoder: PartialDecoder,
}

impl TopOne {
    pub fn new(states: &mut States<'_, '_>, ranks: &Ranks) -> Self {
        let decoder = PartialDecoder::new(ranks.order.iter().map(|key| key.column));
        let mut best = Table::new(states, "best");
        best.is_by_key = true;
        Self { ranks: ranks.clone(), best, decoder }
    }
}

fn key_and_row(mut state: &[u8]) -> Option<(&[u8], &[u8])> {
    let length = u32::from_le_bytes(take(&mut state)?);
    state.split_at_checked(length as usize)
}

impl Operator for TopOne {
    fn process(&mut self, _: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        let mut values = vec![Value::Null; self.decoder.width()];
        let mut key = Vec::new();
        let mut replaced = Vec::with_capacity(records.len());
        let mut earlier = Vec::new();
        for (record, slot) in records.iter().zip(self.best.slots(records)?) {
            let row = record.inserted()?;
            self.decoder.read(row, &mut values)?;
            sort_key::encode(&self.ranks.order, &values, &mut key);
            let order = key_and_row(self.best.get(slot)).map(|(best, _)| compare(&key, best));
            if order.is_some_and(|order| order.is_gt() || order.is_eq() && !self.ranks.newest_first) {
                continue;
            }
            if self.best.begin_visit(slot) {
                let start = earlier.len();
                millrace::raw::append(&mut earlier, self.best.get(slot));
                replaced.push((slot, start..earlier.len()));
            }
            self.best.set(slot, &[&(key.len() as u32).to_le_bytes(), &key, row]);
        }
        replaced.into_iter().try_for_each(|(slot, before)| {
            self.best.end_visit(slot);
            let [before, after] = [&earlier[before], self.best.get(slot)].map(|state| Some(key_and_row(state)?.1));
            context.output.push_encoded(before, after, &[Value::Int(1)])
        })
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        vec![&mut self.best]
    }
}
