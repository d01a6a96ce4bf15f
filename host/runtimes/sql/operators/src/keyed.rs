//! What all heads with state share: timers, the clocks, the budget of caches, and a counter that orders rows.

use std::ops::Range;
use std::rc::Rc;

use millrace::batch::{BatchReader, BatchWriter};
use millrace::host::Host;
use millrace::raw::{RawContext, RawOperator, allocated_bytes, cache_limit_bytes, may_skip_records};
use millrace::runtime::StateKind;
use millrace::{Clock, Error, Result};
use sql_scalar::{Evaluator, Value};

use crate::codec::{self, Record, int};
use crate::counters::Dropped;
use crate::held_timers::{HeldTimers, Run, Timer};
use crate::skipping::Skipper;
pub use crate::state::States;
use crate::state::{Cache, PagedState, Progress, Scope};
use crate::steps::{Output, StepTree};

/// The configuration that the host gives to a node which begins after its source: `millrace_graph::GuestCode::LATE`.
const LATE: &str = "millrace.late";
/// An entry of the progress, which release 0.3 refuses. See [`Progress::has_derived_state`].
const DERIVED: Value = Value::Null;
/// The least memory that a cached object takes, in bytes.
const OBJECT_BYTES: usize = 64;
/// Objects may take this part of the limit. While they are released, their values are in memory twice.
const OBJECT_DIVISOR: usize = 4;
/// A cache that has hits may grow this many times as large as one that has none.
const HIT_WEIGHT: usize = 8;
/// An operator gets at most this many records or timers before its caches are checked again. Each may load several KiB.
const RECORDS_MAX: usize = 512;
/// The size of the waiting rows that one call releases, in bytes. The sandbox limits what a call emits and stores.
const RELEASED_BYTES_MAX: usize = 16 * 1024 * 1024;
/// What is held back from the state and the host's timers may take this part of the caches' limit, and this many bytes.
const HELD_DIVISOR: usize = 4;
const HELD_BYTES_MAX: usize = 16 * 1024 * 1024;

pub trait Operator {
    /// Returns a condition that its output has to meet. Chunks are tested faster than single rows.
    fn take_filter(&mut self) -> Option<Evaluator> {
        None
    }
    /// Reads the state of a batch's keys ahead, before its records or timers come.
    fn prefetch(&mut self, _keys: &[&[u8]]) -> Result<()> {
        Ok(())
    }
    /// Returns whether [`Self::process`] reads ahead by itself.
    fn loads_batches(&self) -> bool {
        false
    }
    /// Returns whether its senders may aggregate their rows.
    fn takes_partials(&self) -> bool {
        false
    }
    fn process(&mut self, input: usize, records: &[Record<'_>], context: &mut Context) -> Result<()>;
    /// Does all that is due for a key up to a time. Timers may be stale, and come out of order.
    fn advance(&mut self, _key: &[u8], _time: i64, _context: &mut Context) -> Result<()> {
        Ok(())
    }
    /// The same for a timer of processing time. An operator with timers of both clocks tells them apart here.
    fn advance_processing_time(&mut self, key: &[u8], time: i64, context: &mut Context) -> Result<()> {
        self.advance(key, time, context)
    }
    /// Returns whether it sets an event-time timer for most rows, so that the guest should hold them.
    fn holds_timers(&self) -> bool {
        false
    }
    /// Like [`Self::advance`], for timers of one time and key that may have rows from [`Context::hold_row`].
    fn release(&mut self, timers: &[Timer<'_>], context: &mut Context) -> Result<()> {
        self.advance(timers[0].key, timers[0].time, context)
    }
    /// Moves the rows of timers to its state, since the host is about to get these timers.
    fn store_rows(&mut self, _timers: &[Timer<'_>]) -> Result<()> {
        Ok(())
    }
    /// Returns the size of the changes that it has not yet made to its state.
    fn held_bytes(&self) -> usize {
        0
    }
    /// Makes those changes.
    fn store_held(&mut self) -> Result<()> {
        Ok(())
    }
    fn caches(&mut self) -> Vec<&mut dyn Cache>;
}

/// Opens an operator.
pub type Factory = Rc<dyn Fn(&mut States<'_, '_>) -> Result<Box<dyn Operator>>>;

/// What an operator does with a `SUM` of integers that does not fit its type.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum SumOverflow {
    #[default]
    Fail,
    /// The input is bounded, so an updating sum has until its end to fit again.
    FailAtEnd,
    Wrap,
}

#[derive(Clone)]
pub struct Head {
    pub factory: Factory,
    pub fingerprint: String,
    pub ttl_ms: Option<i64>,
    /// The size of its caches, unless the host chooses it.
    pub cache_bytes: Option<usize>,
    /// How far the node's output lags behind its watermark, if it does.
    pub watermark_delay_ms: Option<i64>,
    /// Whether each record gets its own output. Changes then do not depend on batches, so a restart repeats all of them.
    pub is_unbatched: bool,
    pub sum_overflow: SumOverflow,
}

pub struct Context {
    pub(crate) output: Output,
    /// It does not go back when the job is restored, so no window closes twice.
    pub(crate) watermark: i64,
    /// Processing time, which does not go back either.
    pub(crate) now_ms: i64,
    pub(crate) dropped: Dropped,
    pub(crate) released_bytes: usize,
    pub(crate) is_unbatched: bool,
    pub(crate) sum_overflow: SumOverflow,
    /// The limit of what is held back until a flush. With 0, nothing is held beyond a part of a batch.
    pub(crate) held_bytes_max: usize,
    holds_timers: bool,
    held_timers: HeldTimers,
    began_late: bool,
    expires: bool,
    progress: Rc<Progress>,
    event_timers: BatchWriter,
    processing_timers: BatchWriter,
}

impl Context {
    pub(crate) fn next_sequence(&self) -> i64 {
        self.progress.next_sequence()
    }

    pub(crate) fn note_derived_state(&self) {
        self.progress.has_derived_state.set(true);
    }

    /// Returns whether the operator has ever had a time to live, or was added to a job that had already read some input.
    pub(crate) fn may_have_missed_rows(&self) -> bool {
        self.began_late || self.expires || self.progress.ttl_end_ms.get() > i64::MIN
    }

    pub(crate) fn has_released_enough(&self) -> bool {
        self.released_bytes >= RELEASED_BYTES_MAX
    }

    /// Returns whether this call may release more rows at once, without a chance to stop among them.
    pub(crate) fn may_release(&self, bytes: usize) -> bool {
        self.released_bytes + bytes < RELEASED_BYTES_MAX
    }

    /// If this call has released enough rows, sets a due timer again and returns `true`. The host fires it before it
    /// passes the watermark on.
    pub(crate) fn postpones(&mut self, clock: Clock, key: &[u8], time: i64) -> bool {
        let is_full = self.has_released_enough();
        if is_full {
            // At the end of the input, only timers of event time fire.
            self.set_timer(if time == i64::MAX { Clock::EventTime } else { clock }, key, time);
        }
        is_full
    }

    /// Returns whether no more rows of this time are expected.
    #[inline]
    pub(crate) fn has_passed(&self, clock: Clock, time: i64) -> bool {
        if clock == Clock::EventTime { time <= self.watermark } else { time < self.now_ms }
    }

    /// Asks for [`Operator::advance`] when a time has passed, or when the input ends.
    pub(crate) fn set_timer(&mut self, clock: Clock, key: &[u8], time: i64) {
        if clock == Clock::EventTime && self.holds_timers {
            self.held_timers.push(time, key, |_| {});
        } else if clock == Clock::EventTime {
            self.event_timers.row(time, key, &[1]);
        } else {
            self.processing_timers.row(time + 1, key, &[1]);
            self.final_timer(key, time, true);
        }
    }

    /// Sets an event-time timer with a row, which goes to [`Operator::release`] or else to [`Operator::store_rows`].
    #[inline(always)]
    pub(crate) fn hold_row(&mut self, key: &[u8], time: i64, write_row: impl FnOnce(&mut Vec<u8>)) {
        self.held_timers.push(time, key, write_row);
    }

    /// Replaces a timer that fires when processing time reaches it, but not when the input ends.
    pub(crate) fn move_clock_timer(&mut self, key: &[u8], old: Option<i64>, new: Option<i64>) {
        if old == new {
            return;
        }
        if let Some(time) = old {
            self.processing_timers.row(time, key, &[0]);
        }
        if let Some(time) = new {
            self.processing_timers.row(time, key, &[1]);
        }
    }

    /// The host drops processing-time timers at the end of the input, so each has a twin that fires then.
    fn final_timer(&mut self, key: &[u8], time: i64, is_set: bool) {
        self.event_timers.row(i64::MAX, key, &[&[is_set.into()], &time.to_le_bytes()[..]].concat());
    }
}

struct Keyed {
    host: Rc<dyn Host>,
    node: u32,
    operator: Box<dyn Operator>,
    context: Context,
    skipper: Skipper,
    /// Of each subtask: the watermark, the processing time, the sequence number, the end of the time to live or null,
    /// whether it began late, and the size of its longest value.
    progress: PagedState,
    is_restored: bool,
    /// The last watermark that was not the final one: a drained job can be started again.
    persistent_watermark: i64,
    watermark_delay_ms: Option<i64>,
    records_per_call: usize,
    /// The limits of the caches' objects, and of the whole caches.
    object_bytes_max: usize,
    cache_bytes_max: usize,
    uncached_bytes: usize,
}

pub fn open(raw: &mut RawContext<'_>, head: &Head, steps: &StepTree) -> Result<Box<dyn RawOperator>> {
    let progress = Rc::<Progress>::default();
    let mut states =
        States { context: raw, fingerprint: &head.fingerprint, ttl_ms: head.ttl_ms, progress: Rc::clone(&progress) };
    let mut operator = (head.factory)(&mut states)?;
    let stored_progress = PagedState::on(states.declare("progress", StateKind::Union, false));
    let mut output = steps.open(raw)?;
    let skipper = Skipper::new(raw, steps.takes_changes);
    operator.take_filter().into_iter().for_each(|condition| output.add_filter(condition, skipper.clone()));
    let object_bytes_max = raw.limits.state_cache_bytes as usize;
    let given = Some(cache_limit_bytes()).filter(|bytes| *bytes > 0);
    let cache_bytes_max = head.cache_bytes.or(given).unwrap_or(object_bytes_max);
    let holds_timers = operator.holds_timers();
    Ok(Box::new(Keyed {
        operator,
        skipper,
        progress: stored_progress,
        host: Rc::clone(&raw.host),
        node: raw.node,
        context: Context {
            output,
            watermark: i64::MIN,
            now_ms: i64::MIN,
            dropped: Dropped::default(),
            released_bytes: 0,
            is_unbatched: head.is_unbatched,
            sum_overflow: head.sum_overflow,
            held_bytes_max: 0,
            holds_timers,
            held_timers: HeldTimers::default(),
            expires: head.ttl_ms.is_some(),
            began_late: raw.host.config(raw.node) == LATE,
            progress,
            event_timers: BatchWriter::new(true, true),
            processing_timers: BatchWriter::new(true, true),
        },
        is_restored: false,
        persistent_watermark: i64::MIN,
        watermark_delay_ms: head.watermark_delay_ms,
        records_per_call: if head.is_unbatched { 1 } else { RECORDS_MAX },
        object_bytes_max: object_bytes_max.min(cache_bytes_max / OBJECT_DIVISOR),
        cache_bytes_max,
        uncached_bytes: allocated_bytes(),
    }))
}

impl Keyed {
    fn restore(&mut self) -> Result<()> {
        if self.is_restored {
            return Ok(());
        }
        let mut watermarks = Vec::new();
        let mut ttl_end_ms = None;
        let progress = &self.context.progress;
        let mut cursor = PagedState::seek(Scope::default(), None);
        while let Some(entry) = self.progress.next(&mut cursor)? {
            let row = codec::to_row(entry.value())?;
            if row == [DERIVED] {
                progress.has_derived_state.set(true);
                continue;
            }
            let [watermark, now_ms, sequence, rest @ ..] = &row[..] else { return Err(codec::damaged()) };
            watermarks.push(int(watermark));
            self.context.now_ms = self.context.now_ms.max(int(now_ms));
            progress.sequence.set(progress.sequence.get().max(int(sequence)));
            ttl_end_ms = ttl_end_ms.max(rest.first().filter(|end| !end.is_null()).map(int));
            self.context.began_late |= rest.get(1) == Some(&Value::Bool(true));
            progress.value_bytes_max.update(|most| most.max(rest.get(2).map_or(0, int) as usize));
        }
        let is_new = watermarks.is_empty();
        progress.ttl_end_ms.set(ttl_end_ms.unwrap_or_else(|| if is_new { i64::MIN } else { self.host.now_ms() }));
        // They differ after an unaligned checkpoint, whose rows in flight must not become late.
        let stored_watermark = watermarks.into_iter().min().unwrap_or(i64::MIN);
        // The host restores the watermark too, except from snapshots of releases up to 0.4.
        self.set_watermark(stored_watermark.min(self.host.restored_watermark_max()));
        self.is_restored = true;
        Ok(())
    }

    fn begin_call(&mut self) -> Result<()> {
        let now_ms = self.host.now_ms();
        sql_scalar::set_now(now_ms);
        self.context.progress.wall_clock_ms.set(now_ms);
        self.context.now_ms = self.context.now_ms.max(now_ms);
        self.context.released_bytes = 0;
        // The search for a failed record expects each call to do its own work.
        self.context.held_bytes_max =
            if may_skip_records() { 0 } else { HELD_BYTES_MAX.min(self.cache_bytes_max / HELD_DIVISOR) };
        self.restore()?;
        sql_scalar::set_watermark(self.context.watermark);
        Ok(())
    }

    fn end_call(&mut self) -> Result<()> {
        let Context { output, held_timers, watermark, event_timers, .. } = &mut self.context;
        output.end_call()?;
        held_timers.announce(*watermark, event_timers);
        self.send_timers();
        self.context.dropped.report(&*self.host, self.node);
        Ok(())
    }

    fn send_timers(&mut self) {
        let Context { event_timers, processing_timers, .. } = &mut self.context;
        for (clock, timers) in [(Clock::EventTime, event_timers), (Clock::ProcessingTime, processing_timers)] {
            if !timers.is_empty() {
                self.host.set_timers(self.node, clock, timers.finish());
                timers.clear();
            }
        }
    }

    /// Fires the timers that the host has delivered, and the held ones among them.
    fn fire_with_held(&mut self, delivered: &BatchReader<'_>) -> Result<()> {
        let delivered = delivered.rows().map(|timer| (timer.timestamp, timer.key));
        let due = self.context.held_timers.take_due(delivered, &mut self.context.event_timers);
        let timers: Vec<_> = due.timers().collect();
        let groups: Vec<_> = timers.chunk_by(Timer::is_same).collect();
        let keys: Vec<_> = groups.iter().map(|same| same[0].key).collect();

        let mut part = 0..0;
        while self.next_part(&keys, &mut part) {
            self.operator.prefetch(&keys[part.clone()])?;
            for same in &groups[part.clone()] {
                self.operator.release(same, &mut self.context)?;
            }
            self.limit_memory()?;
        }
        Ok(())
    }

    fn held_bytes(&self) -> usize {
        self.context.held_timers.bytes() + self.operator.held_bytes()
    }

    /// Moves all that is held to the caches and the host.
    fn store_held(&mut self) -> Result<()> {
        self.operator.store_held()?;
        if self.context.held_timers.is_empty() {
            return Ok(());
        }

        let runs = self.context.held_timers.take_all();
        let held_bytes = runs.iter().map(Run::bytes).sum();
        let mut timers = runs.iter().flat_map(Run::timers).peekable();
        while timers.peek().is_some() {
            let part: Vec<_> = timers.by_ref().take(RECORDS_MAX).collect();
            self.operator.store_rows(&part)?;
            part.iter().for_each(|timer| timer.set_in(&mut self.context.event_timers));
            self.send_timers();
            self.limit_caches(held_bytes);
        }
        Ok(())
    }

    /// Moves on to the keys that the operator gets before its caches are checked again. Returns whether there are any.
    fn next_part(&mut self, keys: &[&[u8]], part: &mut Range<usize>) -> bool {
        let next = &keys[part.end..keys.len().min(part.end + RECORDS_MAX)];
        let count = self.operator.caches().iter().fold(next.len(), |count, cache| count.min(cache.affordable(next)));
        *part = part.end..part.end + count;
        count > 0
    }

    fn limit_memory(&mut self) -> Result<()> {
        if self.held_bytes() > self.context.held_bytes_max {
            self.store_held()?;
        }
        self.limit_caches(self.held_bytes());
        Ok(())
    }

    fn limit_caches(&mut self, held_bytes: usize) {
        let mut caches = self.operator.caches();
        let flat_bytes = |caches: &[&mut dyn Cache]| caches.iter().map(|cache| cache.bytes()).sum::<usize>();
        let objects: usize = caches.iter().map(|cache| cache.objects()).sum();
        let allocated = allocated_bytes().saturating_sub(flat_bytes(&caches) + held_bytes + self.uncached_bytes);
        let mut object_bytes = allocated.max(objects * OBJECT_BYTES);
        if object_bytes > self.object_bytes_max {
            caches.iter_mut().for_each(|cache| cache.release());
            self.uncached_bytes = allocated_bytes().saturating_sub(flat_bytes(&caches) + held_bytes);
            object_bytes = 0;
        }
        let flat_bytes_max = self.cache_bytes_max.saturating_sub(object_bytes + held_bytes);
        let waste = |cache: &dyn Cache| cache.bytes() / if cache.has_only_missed() { 1 } else { HIT_WEIGHT };
        while flat_bytes(&caches) > flat_bytes_max
            && let Some(victim) = caches.iter_mut().max_by_key(|cache| (waste(&***cache), cache.bytes()))
        {
            victim.evict_part();
        }
        caches.into_iter().for_each(Cache::tidy);
    }
}

impl RawOperator for Keyed {
    fn process(&mut self, port: u32, batch: &BatchReader<'_>) -> Result<()> {
        self.begin_call()?;
        let records = Record::parse_all(batch)?;
        if self.skipper.is_active() && records.iter().any(|record| record.before.is_some()) {
            self.skipper.require_record();
        }
        if !self.operator.takes_partials() && records.iter().any(|record| record.is_partial) {
            return Err(Error::msg("a bug in the SQL planner, please report it: this operator takes only rows"));
        }
        let keys: Vec<_> = records.iter().map(|record| record.key).collect();
        let mut part = 0..0;
        while self.next_part(&keys, &mut part) {
            let records = &records[part.clone()];
            if !self.operator.loads_batches() || self.records_per_call < records.len() {
                self.operator.prefetch(&keys[part.clone()])?;
            }
            for records in records.chunks(self.records_per_call) {
                self.operator.process(port as usize, records, &mut self.context)?;
            }
            self.limit_memory()?;
        }
        self.end_call()
    }

    fn timers(&mut self, clock: Clock, due: &BatchReader<'_>) -> Result<()> {
        self.begin_call()?;
        if clock == Clock::EventTime {
            self.context.held_timers.note_delivery();
            if !self.context.held_timers.is_empty() {
                self.fire_with_held(due)?;
                return self.end_call();
            }
        }

        let timers: Vec<_> = due.rows().collect();
        let keys: Vec<_> = timers.iter().map(|timer| timer.key).collect();
        let mut part = 0..0;
        while self.next_part(&keys, &mut part) {
            self.operator.prefetch(&keys[part.clone()])?;
            for timer in &timers[part.clone()] {
                if clock == Clock::EventTime {
                    self.operator.advance(timer.key, timer.timestamp, &mut self.context)?;
                } else {
                    self.context.now_ms = self.context.now_ms.max(timer.timestamp);
                    self.context.final_timer(timer.key, timer.timestamp - 1, false);
                    self.operator.advance_processing_time(timer.key, timer.timestamp - 1, &mut self.context)?;
                }
            }
            self.limit_memory()?;
        }
        self.end_call()
    }

    fn watermark(&mut self, timestamp: i64) -> Result<()> {
        self.set_watermark(timestamp);
        let is_final = timestamp == i64::MAX;
        if is_final {
            self.context.output.end_input();
        }
        if let Some(delay_ms) = self.watermark_delay_ms {
            self.host.emit_watermark(self.node, if is_final { timestamp } else { timestamp.saturating_sub(delay_ms) });
        }
        Ok(())
    }

    fn set_watermark(&mut self, timestamp: i64) {
        self.context.watermark = self.context.watermark.max(timestamp);
        if timestamp < i64::MAX {
            self.persistent_watermark = self.persistent_watermark.max(timestamp);
        }
    }

    fn pre_barrier(&mut self) -> Result<()> {
        self.store_held()
    }

    fn flush(&mut self) {
        // A flush cannot return an error, and must not leave anything out. It rarely finds anything still held.
        if let Err(error) = self.store_held() {
            panic!("{error}");
        }
        self.operator.caches().into_iter().for_each(Cache::flush);
        // Progress that cannot be read stays as it is, and fails the next batch.
        if self.restore().is_ok() {
            let mut own = Vec::new();
            let Context { now_ms, progress, .. } = &self.context;
            codec::encode(&[self.persistent_watermark, *now_ms, progress.sequence.get()].map(Value::Int), &mut own);
            codec::encode(
                &[if self.context.expires { Value::Null } else { Value::Int(progress.ttl_end_ms.get()) }],
                &mut own,
            );
            codec::encode(
                &[Value::Bool(self.context.began_late), Value::Int(progress.value_bytes_max.get() as i64)],
                &mut own,
            );
            self.progress.clear(Scope::default());
            self.progress.put(Scope::default(), &0u32.to_be_bytes(), &[&own]);
            if progress.has_derived_state.get() {
                own.clear();
                codec::encode(&[DERIVED], &mut own);
                self.progress.put(Scope::default(), &1u32.to_be_bytes(), &[&own]);
            }
            self.progress.flush();
        }
    }
}
