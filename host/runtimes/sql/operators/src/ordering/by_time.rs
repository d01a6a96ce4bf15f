//! Sorts the rows of each key by time, for an operator that takes them in that order. Late rows are dropped.
//!
//! A row is held with its timer. It goes into the state only if the host gets that timer, as at a flush.

use millrace::raw::append;
use millrace::runtime::StateKind;
use millrace::{Clock, Result};
use sql_scalar::Value;

use crate::codec::{PartialDecoder, Record};
use crate::held_timers::Timer;
use crate::keyed::{Context, Operator};
use crate::sort_key::{self, SortKey, leading_int, of_int};
use crate::state::{Cache, Entry, Scope, SortedState, States, Table, are_equal};
use crate::time::{Time, millis};

pub trait InOrder {
    /// Reads the state of some keys ahead, before their rows come.
    fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()>;
    /// Takes an encoded row. `context.output` gets a row at once, or in [`Self::finish`] if it depends on its peers.
    fn add(&mut self, key: &[u8], time: i64, row: &[u8], context: &mut Context) -> Result<()>;
    /// Returns whether rows have to come again when all their peers have been added.
    fn needs_peers(&self) -> bool {
        false
    }
    fn finish(&mut self, _key: &[u8], _row: &[u8], _context: &mut Context) -> Result<()> {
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
    /// Reads the time and the order of a row.
    decoder: PartialDecoder,
}

/// A row that is held with its timer. Its bytes are its key in the state, the row, and the length of that key.
struct Held<'a> {
    key: &'a [u8],
    row: &'a [u8],
}

impl<'a> Held<'a> {
    #[inline(always)]
    fn write(time: i64, order: &[u8], sequence: i64, row: &[u8], out: &mut Vec<u8>) {
        let start = out.len();
        out.extend_from_slice(&of_int(time));
        append(out, order);
        out.extend_from_slice(&of_int(sequence));
        let key_len = (out.len() - start) as u32;

        append(out, row);
        out.extend_from_slice(&key_len.to_le_bytes());
    }

    #[inline(always)]
    fn of(timer: &Timer<'a>) -> Option<Self> {
        let (both, key_len) = timer.row.split_last_chunk()?;
        let (key, row) = both.split_at(u32::from_le_bytes(*key_len) as usize);
        Some(Self { key, row })
    }

    fn are_peers(one: &Timer<'a>, other: &Timer<'a>) -> bool {
        let both = Self::of(one).zip(Self::of(other));
        both.is_some_and(|(one, other)| are_equal(without_sequence(one.key), without_sequence(other.key)))
    }
}

/// Returns the part of a waiting row's key that it shares with its peers.
fn without_sequence(key: &[u8]) -> &[u8] {
    &key[..key.len() - size_of::<i64>()]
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
            decoder: PartialDecoder::new(order.iter().map(|key| key.column).chain(time.column())),
        }
    }

    /// Returns the first row in the state that a timer releases.
    fn first_due(&mut self, scope: Scope<'_>, time: i64) -> Result<Option<Entry>> {
        Ok(self.waiting.first(scope)?.filter(|first| leading_int(first.key()) <= time - self.margin_ms))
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
            self.inner.add(key, leading_int(peers), entry.value(), context)?;
            context.released_bytes += entry.value().len();
            is_postponed = context.postpones(Clock::EventTime, key, time);
            last = Some(entry);
        }
        let last = last.map(|entry| entry.key().to_vec()).or(earlier);
        while !is_postponed && let Some(entry) = self.waiting.pop_if(scope, |key| key.starts_with(peers))? {
            if self.inner.needs_peers() {
                self.inner.finish(key, entry.value(), context)?;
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
    fn holds_timers(&self) -> bool {
        self.time != Time::Processing
    }

    /// In event time, a record touches no state before its timer fires.
    fn loads_batches(&self) -> bool {
        self.time != Time::Processing
    }

    fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        if self.time != Time::Processing {
            self.waiting.prefetch(keys)?;
        }
        self.inner.prefetch(keys)
    }

    fn process(&mut self, _: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        let mut values = vec![Value::Null; self.decoder.width()];
        let mut order = Vec::new();
        for record in records {
            let row = record.inserted()?;
            let Time::Event(column) = self.time else {
                // In processing time no row is the peer of another.
                self.inner.add(record.key, context.now_ms, row, context)?;
                if self.inner.needs_peers() {
                    self.inner.finish(record.key, row, context)?;
                }
                continue;
            };

            self.decoder.read(row, &mut values)?;
            let time = millis(&values[column])?;
            // With a watermark without delay, the rows of one time are often in several batches.
            if time < context.watermark {
                context.dropped.late_rows += 1;
                continue;
            }

            sort_key::encode(&self.order, &values, &mut order);
            let sequence = context.next_sequence();
            context.hold_row(record.key, time + self.margin_ms, |out| Held::write(time, &order, sequence, row, out));
        }
        Ok(())
    }

    fn store_rows(&mut self, timers: &[Timer<'_>]) -> Result<()> {
        let keys: Vec<_> = timers.iter().filter(|timer| !timer.row.is_empty()).map(|timer| timer.key).collect();
        self.waiting.prefetch(&keys)?;
        for timer in timers {
            if let Some(held) = Held::of(timer) {
                self.waiting.put(Scope::of(timer.key), held.key, &[held.row])?;
            }
        }
        Ok(())
    }

    fn release(&mut self, timers: &[Timer<'_>], context: &mut Context) -> Result<()> {
        let Timer { key, time, .. } = timers[0];
        let bytes = timers.iter().map(|timer| timer.row.len()).sum();
        // The state sorts these rows among those that it already has, and keeps those that have to wait for another call.
        if !context.may_release(bytes) || self.first_due(Scope::of(key), time)?.is_some() {
            self.store_rows(timers)?;
            return self.advance(key, time, context);
        }

        let needs_peers = self.inner.needs_peers();
        for peers in timers.chunk_by(Held::are_peers) {
            for Held { row, .. } in peers.iter().filter_map(Held::of) {
                self.inner.add(key, time - self.margin_ms, row, context)?;
                context.released_bytes += row.len();
            }
            if needs_peers {
                for Held { row, .. } in peers.iter().filter_map(Held::of) {
                    self.inner.finish(key, row, context)?;
                    context.released_bytes += row.len();
                }
            }
        }
        self.inner.advance(key, time, context)
    }

    fn advance(&mut self, key: &[u8], time: i64, context: &mut Context) -> Result<()> {
        while let Some(first) = self.first_due(Scope::of(key), time)? {
            let peers = without_sequence(first.key());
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
