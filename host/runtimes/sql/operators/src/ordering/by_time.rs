//! Sorts the rows of each key by time, for an operator that takes them in that order. Late rows are dropped.

use millrace::runtime::StateKind;
use millrace::{Clock, Result};
use sql_scalar::Value;

use crate::codec::{self, Record};
use crate::keyed::{Context, Operator};
use crate::sort_key::{self, SortKey, leading_int, of_int};
use crate::state::{Cache, Scope, SortedState, States, Table};
use crate::time::{Time, millis};

pub trait InOrder {
    /// Takes a row. `context.output` gets a row at once, or in [`Self::finish`] if it depends on its peers.
    fn add(&mut self, key: &[u8], time: i64, row: Vec<Value>, context: &mut Context) -> Result<()>;
    /// Returns whether rows have to come again when all their peers have been added.
    fn needs_peers(&self) -> bool {
        false
    }
    fn finish(&mut self, _key: &[u8], _row: Vec<Value>, _context: &mut Context) -> Result<()> {
        Ok(())
    }
    /// Learns that all further rows of a key are later than a time.
    fn advance(&mut self, _key: &[u8], _time: i64, _context: &mut Context) -> Result<()> {
        Ok(())
    }
    /// Handles a timer of processing time, whatever the time of the rows is.
    fn expire(&mut self, _key: &[u8], _time: i64, _context: &mut Context) -> Result<()> {
        Ok(())
    }
    fn caches(&mut self) -> Vec<&mut dyn Cache>;
}

pub struct ByTime {
    time: Time,
    /// The order of rows with the same time.
    order: Vec<SortKey>,
    /// Rows under their time, their sort key and a sequence number.
    waiting: SortedState,
    /// For peers that take several calls: the key of the last one that was added.
    added: Table,
    /// 1 if a row's result depends on later rows of its time. These can come until the watermark is above that time.
    margin_ms: i64,
    inner: Box<dyn InOrder>,
}

impl ByTime {
    pub fn new(inner: Box<dyn InOrder>, states: &mut States<'_, '_>, time: Time, order: &[SortKey]) -> Self {
        let margin_ms = (time != Time::Processing && (inner.needs_peers() || !order.is_empty())).into();
        Self {
            margin_ms,
            time,
            order: order.to_vec(),
            waiting: SortedState::declare(states, "waiting", false),
            added: Table::on(states.declare("added", StateKind::Keyed, false)),
            inner,
        }
    }

    /// Adds the rows whose keys begin with `peers`, and then finishes them. Returns `false` if another call has to go on.
    fn release_peers(&mut self, key: &[u8], peers: &[u8], time: i64, context: &mut Context) -> Result<bool> {
        let scope = Scope::of(key);
        let resumed = self.added.find(scope)?.filter(|slot| !self.added.get(*slot).is_empty());
        let earlier = resumed.map(|slot| self.added.get(slot).to_vec());
        resumed.into_iter().for_each(|slot| self.added.set(slot, &[]));
        let mut is_postponed = false;
        let mut cursor = self.waiting.seek(scope, earlier.as_deref())?;
        let mut last = None;
        while !is_postponed
            && let Some(entry) = self.waiting.next(&mut cursor)?.filter(|entry| entry.key().starts_with(peers))
        {
            self.inner.add(key, leading_int(peers), codec::to_row(entry.value())?, context)?;
            context.released_bytes += entry.value().len();
            is_postponed = context.postpones(Clock::EventTime, key, time);
            last = Some(entry);
        }
        let last = last.map(|entry| entry.key().to_vec()).or(earlier);
        while !is_postponed && let Some(entry) = self.waiting.pop_if(scope, |key| key.starts_with(peers))? {
            if self.inner.needs_peers() {
                self.inner.finish(key, codec::to_row(entry.value())?, context)?;
                context.released_bytes += entry.value().len();
                is_postponed = context.postpones(Clock::EventTime, key, time);
            }
        }
        if is_postponed && self.waiting.first(scope)?.is_some_and(|first| first.key().starts_with(peers)) {
            let slot = self.added.slot(scope, &[])?;
            self.added.set(slot, &[&last.unwrap_or_default()]);
        }
        Ok(!is_postponed)
    }
}

impl Operator for ByTime {
    fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        if self.time == Time::Processing { Ok(()) } else { self.waiting.prefetch(keys) }
    }

    fn process(&mut self, _: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        let mut order = Vec::new();
        for record in records {
            let row = codec::to_row(record.inserted()?)?;
            let Time::Event(column) = self.time else {
                // In processing time no row is the peer of another.
                let again = self.inner.needs_peers().then(|| row.clone());
                self.inner.add(record.key, context.now_ms, row, context)?;
                again.map(|row| self.inner.finish(record.key, row, context)).transpose()?;
                continue;
            };
            let time = millis(&row[column])?;
            // With a watermark without delay, the rows of one time are often in several batches.
            if time < context.watermark {
                context.dropped.late_rows += 1;
                continue;
            }
            sort_key::encode(&self.order, &row, &mut order);
            let key = [&of_int(time), &order[..], &of_int(context.next_sequence())].concat();
            self.waiting.put(Scope::of(record.key), &key, &[record.inserted()?])?;
            context.set_timer(Clock::EventTime, record.key, time + self.margin_ms);
        }
        Ok(())
    }

    fn advance(&mut self, key: &[u8], time: i64, context: &mut Context) -> Result<()> {
        let scope = Scope::of(key);
        while let Some(first) =
            self.waiting.first(scope)?.filter(|first| leading_int(first.key()) <= time - self.margin_ms)
        {
            let peers = &first.key()[..first.key().len() - size_of::<i64>()];
            if context.postpones(Clock::EventTime, key, time) || !self.release_peers(key, peers, time, context)? {
                return Ok(());
            }
        }
        self.inner.advance(key, time, context)
    }

    fn advance_processing_time(&mut self, key: &[u8], time: i64, context: &mut Context) -> Result<()> {
        if self.time == Time::Processing {
            self.advance(key, time, context)?;
        }
        self.inner.expire(key, time, context)
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        let mut caches = self.inner.caches();
        caches.extend([&mut self.waiting as &mut dyn Cache, &mut self.added]);
        caches
    }
}
