//! The writing end of an exchange: distributes records over channels and regroups them into batches of the target size.
//!
//! Invariants:
//! - Adding items ([`OutputEdgeWriter::push_batch`] and similar) never waits; sending ([`OutputEdgeWriter::drain`])
//!   waits and is cancel-safe: unsent items stay, in order, for the next call.
//! - The rows of a channel keep the order in which they were pushed, and a watermark follows all rows that were
//!   pushed before it. On a wide exchange later rows may overtake a watermark, but aligned barriers and
//!   statuses do not.
//! - No row waits longer than the buffer timeout, if [`OutputEdgeWriter::flush_due`] is called at
//!   [`OutputEdgeWriter::next_flush_deadline`].

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use millrace_graph::Partitioning;
use millrace_types::{Barrier, CheckpointId, EventTime, MAX_EVENT_TIME};
use millrace_wire::{BATCH_FRAME_BYTES_MAX, BatchBuilder, BatchFlags, BatchView};
use rand::rngs::StdRng;
use tokio::time::Instant;

use crate::budget::{BufferBudget, Buffers};
use crate::capture::InFlight;
use crate::channel::ChannelSender;
use crate::credit::Credit;
use crate::error::{ChannelClosed, WriteError};
use crate::item::Item;
use crate::pace::Pace;
use crate::selector::{KeyShare, Route, Selector};
use crate::watermark_limit::WatermarkLimit;

/// Number of batches to collect before waking a consumer. Waking a thread costs about as much as handling a batch.
const BATCHES_TOGETHER: usize = 4;

/// Number of rows whose keys are hashed before any of the rows is copied.
const ROUTED_TOGETHER: usize = 256;

/// Options of an edge's writer.
#[derive(Debug, Clone)]
pub struct EdgeOptions {
    pub partitioning: Partitioning,
    /// The consumers' number of subtasks, for hash partitioning.
    pub target_parallelism: u32,
    /// The consumers' number of key groups, for hash partitioning.
    pub target_max_parallelism: u32,
    /// The producer's subtask.
    pub subtask: u32,
    /// Time that a partly filled batch waits for more rows; zero means not at all.
    pub buffer_timeout: Duration,
    /// Average time between two watermarks if the exchange is wide; zero means no limit.
    pub watermark_interval: Duration,
}

/// Writes the output of one subtask to one edge.
#[derive(Debug)]
pub struct OutputEdgeWriter {
    selector: Selector,
    channels: Vec<ChannelSender>,
    budget: BufferBudget,
    pace: Option<Pace>,
    /// The size of a batch, while the pace keeps it below the usual one.
    paced_bytes: Option<usize>,
    /// One for each channel if rows are partitioned by key, otherwise a single one.
    builders: Vec<BatchBuilder>,
    /// Deadline for sending the oldest waiting row.
    flush_at: Option<Instant>,
    buffer_timeout: Duration,
    watermarks: WatermarkLimit,
    /// Items to send, with the channel's position.
    pending: VecDeque<(usize, Item)>,
    /// Whether pending items should be sent without waiting for more.
    is_urgent: bool,
    bytes_out: u64,
    batches_out: u64,
    /// The newest barrier that was pushed.
    barrier: Option<CheckpointId>,
}

impl OutputEdgeWriter {
    /// Creates a writer for these channels, which are in the order of the consuming subtasks. `rng` selects the targets
    /// of `shuffle`.
    pub fn new(
        options: &EdgeOptions,
        channels: Vec<ChannelSender>,
        budget: BufferBudget,
        rng: StdRng,
    ) -> Result<Self, WriteError> {
        let keys =
            KeyShare { parallelism: options.target_parallelism, max_parallelism: options.target_max_parallelism };
        let selector = Selector::new(options.partitioning, channels.len(), keys, options.subtask, rng)?;
        let builders = if matches!(selector, Selector::ByKey(_)) { channels.len() } else { 1 };
        let builders = (0..builders).map(|_| BatchBuilder::new(BatchFlags::default())).collect();

        // Without buffering, the machine's speed must not decide which watermarks the consumers see.
        let interval = if options.buffer_timeout.is_zero() { Duration::ZERO } else { options.watermark_interval };
        let watermarks = WatermarkLimit::new(channels.len(), interval);
        Ok(Self {
            selector,
            channels,
            budget,
            pace: None,
            paced_bytes: None,
            builders,
            flush_at: None,
            buffer_timeout: options.buffer_timeout,
            watermarks,
            pending: VecDeque::new(),
            is_urgent: false,
            bytes_out: 0,
            batches_out: 0,
            barrier: None,
        })
    }

    /// Sends single records until the consumers have shown how fast they are, and follows their speed from then on.
    pub fn start_slowly(&mut self, now: Instant) {
        // Without buffering, the machine's speed must not decide which batches the consumers see.
        if !self.buffer_timeout.is_zero() {
            self.pace = Some(Pace::new(self.channels.len(), now));
            self.follow_pace();
        }
    }

    fn follow_pace(&mut self) {
        self.paced_bytes = self.pace.as_ref().map(Pace::batch_bytes).filter(|bytes| *bytes < self.budget.batch_bytes());
        let buffers = if self.paced_bytes.is_some() { Buffers::Exclusive } else { Buffers::Any };
        self.channels.iter_mut().for_each(|channel| channel.buffers = buffers);
    }

    /// Like [`Self::push_batch`], for the rows from `first_row` on. Returns the next row to push.
    ///
    /// While batches are small, this adds only one batch's worth, so that the remaining rows benefit if they grow.
    pub fn push_rows(&mut self, batch: &BatchView, first_row: usize, now: Instant) -> Result<usize, WriteError> {
        let bytes_max = self.paced_bytes.unwrap_or(usize::MAX);
        if first_row == 0 && batch.byte_len() <= bytes_max {
            return self.push_batch(batch, now).map(|()| batch.len());
        }

        let mut part = BatchBuilder::new(batch.flags());
        let mut next_row = first_row;
        while next_row < batch.len() && (part.is_empty() || part.byte_len() < bytes_max) {
            part.push_encoded(batch.row(next_row).bytes);
            next_row += 1;
        }
        self.push_batch(&part.finish_view(), now).map(|()| next_row)
    }

    /// Adds a batch. If [`Self::is_ready`] is then true, the caller must drain before the next push. This limits the
    /// pending data to a few batches plus the rows of the last push.
    pub fn push_batch(&mut self, batch: &BatchView, now: Instant) -> Result<(), WriteError> {
        if batch.is_empty() {
            return Ok(());
        }
        let target_bytes = self.paced_bytes.unwrap_or_else(|| self.budget.batch_bytes());
        match self.selector {
            Selector::ByKey(keys) => self.push_by_key(keys, batch, target_bytes)?,
            _ => self.push_whole(batch, target_bytes),
        }
        if self.buffer_timeout.is_zero() {
            self.flush();
        } else if self.flush_at.is_none() {
            self.flush_at = Some(now + self.buffer_timeout);
        }
        Ok(())
    }

    /// Returns whether pending items should be sent: there are enough batches, or rows have waited long enough.
    pub fn is_ready(&self) -> bool {
        let together = if self.paced_bytes.is_some() { 1 } else { BATCHES_TOGETHER };
        self.is_urgent || self.pending.len() >= together
    }

    /// Passes large batches on unchanged, joins small ones, and splits those that exceed a frame.
    fn push_whole(&mut self, batch: &BatchView, target_bytes: usize) {
        if batch.byte_len() > BATCH_FRAME_BYTES_MAX as usize {
            return self.push_in_parts(batch, target_bytes);
        }
        let passes = batch.byte_len() >= target_bytes / 2;
        if passes || self.builders[0].flags() != batch.flags() {
            self.finish_builder(0);
        }
        if passes {
            self.send_batch(batch.clone());
            return;
        }
        if self.builders[0].flags() != batch.flags() {
            self.builders[0] = BatchBuilder::new(batch.flags());
        }
        self.builders[0].append(batch);
        if self.builders[0].byte_len() >= target_bytes {
            self.finish_builder(0);
        }
    }

    /// Splits a batch that is too large. A guest's batch may far exceed the maximum size of a record.
    fn push_in_parts(&mut self, batch: &BatchView, target_bytes: usize) {
        self.finish_builder(0);
        if self.builders[0].flags() != batch.flags() {
            self.builders[0] = BatchBuilder::new(batch.flags());
        }
        for row in batch {
            if row.bytes.len() >= target_bytes {
                self.finish_builder(0);
            }
            self.builders[0].push_encoded(row.bytes);
            if self.builders[0].byte_len() >= target_bytes {
                self.finish_builder(0);
            }
        }
    }

    fn push_by_key(&mut self, keys: KeyShare, batch: &BatchView, target_bytes: usize) -> Result<(), WriteError> {
        if !batch.flags().keyed {
            return Err(WriteError::NoKeys);
        }
        if self.builders[0].flags() != batch.flags() {
            (0..self.builders.len()).for_each(|channel| self.finish_builder(channel));
            self.builders.fill_with(|| BatchBuilder::new(batch.flags()));
        }
        let key_at = batch.flags().row_bytes_min() as usize;
        let mut rows = batch.rows();
        let mut routes = [Route::default(); ROUTED_TOGETHER];
        while rows.len() > 0 {
            let mut encoded = rows.encoded();
            for route in keys.route(&mut rows, key_at, &mut routes) {
                let channel = route.channel as usize;
                let row_bytes = route.row_bytes as usize;
                if row_bytes >= target_bytes {
                    // A row that is larger than a batch travels alone.
                    self.finish_builder(channel);
                }
                let builder = &mut self.builders[channel];
                builder.push_front(encoded, row_bytes);
                if builder.byte_len() >= target_bytes {
                    self.finish_builder(channel);
                }
                encoded = &encoded[row_bytes..];
            }
        }
        Ok(())
    }

    fn finish_builder(&mut self, builder: usize) {
        if self.builders[builder].is_empty() {
            return;
        }
        let batch = self.builders[builder].finish_view();
        match self.selector {
            Selector::ByKey(_) => self.send_to(builder, Item::Batch(batch)),
            _ => self.send_batch(batch),
        }
    }

    fn send_batch(&mut self, batch: BatchView) {
        match self.selector.next() {
            Some(channel) => self.send_to(channel, Item::Batch(batch)),
            None => self.send_to_all(&Item::Batch(batch)),
        }
    }

    fn send_to_all(&mut self, item: &Item) {
        for channel in 0..self.channels.len() {
            self.send_to(channel, item.clone());
        }
    }

    fn send_to(&mut self, channel: usize, item: Item) {
        self.bytes_out += item.byte_len() as u64;
        self.batches_out += u64::from(matches!(item, Item::Batch(_)));
        self.pending.push_back((channel, item));
    }

    /// Queues all partly filled batches for sending.
    pub fn flush(&mut self) {
        (0..self.builders.len()).for_each(|builder| self.finish_builder(builder));
        self.flush_at = None;
        self.is_urgent = !self.pending.is_empty();
    }

    /// Flushes, and adds the held watermark if there is one.
    fn flush_with_watermark(&mut self) {
        match self.watermarks.take() {
            Some(timestamp) => self.send_watermark(timestamp),
            None => self.flush(),
        }
    }

    /// Flushes if the oldest buffered row has reached the buffer timeout, or the held watermark is due.
    pub fn flush_due(&mut self, now: Instant) {
        if let Some(timestamp) = self.watermarks.take_due(now) {
            self.send_watermark(timestamp);
            self.is_urgent = true;
        } else if self.flush_at.is_some_and(|deadline| deadline <= now) {
            self.flush();
        }
    }

    /// Returns when to call [`Self::flush_due`] next.
    pub fn next_flush_deadline(&self) -> Option<Instant> {
        // Items that a barrier has overtaken should be sent at once.
        if self.is_urgent {
            return Some(Instant::now());
        }
        self.flush_at.into_iter().chain(self.watermarks.deadline()).min()
    }

    /// Adds a watermark after all rows so far. A wide exchange may hold it until [`Self::next_flush_deadline`].
    pub fn push_watermark(&mut self, timestamp: EventTime, now: Instant) {
        if timestamp == MAX_EVENT_TIME {
            // Consumers ignore the final watermark until the channel ends, so it must not replace the held one.
            self.flush_with_watermark();
            self.send_to_all(&Item::Watermark(timestamp));
        } else if self.watermarks.admit(timestamp, now) {
            self.send_watermark(timestamp);
        }
    }

    /// If the last pending item is a watermark, replaces that item, so that watermarks do not pile up.
    fn send_watermark(&mut self, timestamp: EventTime) {
        self.flush();
        self.withdraw_last(|item| matches!(item, Item::Watermark(_)));
        self.send_to_all(&Item::Watermark(timestamp));
    }

    /// Marks the output as idle or active after all rows so far. If the last pending item is a status, replaces that
    /// item.
    pub fn push_status(&mut self, idle: bool) {
        self.flush_with_watermark();
        if idle {
            self.watermarks.note_idle();
        }

        self.withdraw_last(|item| matches!(item, Item::Status { .. }));
        self.send_to_all(&Item::Status { idle });
    }

    /// Adds a barrier on every channel, after everything pushed so far.
    pub fn push_barrier(&mut self, barrier: &Arc<Barrier>) {
        self.flush_with_watermark();
        self.barrier = Some(barrier.checkpoint);
        self.send_to_all(&Item::Barrier(Arc::clone(barrier)));
    }

    /// Sends a barrier ahead of the pending items on every channel, and announces it to the gates. Returns the
    /// overtaken batches. They belong to the checkpoint and are still sent, in order.
    ///
    /// If the barrier is already pending, it overtakes only the items in front of it. It keeps its position on a
    /// channel that has sent it already, or where [`ChannelSender::try_overtake`] finds no room.
    pub fn push_barrier_unaligned(&mut self, barrier: &Arc<Barrier>) -> Result<Vec<InFlight>, ChannelClosed> {
        if self.barrier != Some(barrier.checkpoint) {
            self.push_barrier(barrier);
        }
        let mut overtaken = Vec::new();
        for channel in 0..self.channels.len() {
            let is_it = |(to, item): &(usize, Item)| {
                *to == channel && matches!(item, Item::Barrier(other) if other.checkpoint == barrier.checkpoint)
            };
            let Some(at) = self.pending.iter().position(is_it) else { continue };
            if self.channels[channel].try_overtake(barrier)? {
                let in_front = self.pending.iter().take(at).filter(|(to, _)| *to == channel);
                overtaken.extend(in_front.filter_map(|(_, item)| match item {
                    Item::Batch(batch) => Some(InFlight { channel, batch: batch.clone() }),
                    _ => None,
                }));
                self.pending.remove(at);
            }
        }
        self.is_urgent = !self.pending.is_empty();
        Ok(overtaken)
    }

    /// Removes the last broadcast item, if it is of this kind and no channel has sent it yet.
    fn withdraw_last(&mut self, is_of_kind: impl Fn(&Item) -> bool) {
        let last = self.pending.iter().rev().take_while(|(_, item)| is_of_kind(item));
        if last.count() >= self.channels.len() {
            let from = self.pending.len() - self.channels.len();
            self.pending.truncate(from);
        }
    }

    /// Adds the end of the output: nothing may be pushed after it.
    pub fn push_end(&mut self) {
        self.flush_with_watermark();
        self.send_to_all(&Item::EndOfInput);
    }

    /// Sends pending items until the credit runs out. Returns whether all were sent.
    pub fn try_drain(&mut self) -> Result<bool, ChannelClosed> {
        while let Some((channel, item)) = self.pending.front() {
            if *item == Item::EndOfInput {
                let channel = *channel;
                self.pending.pop_front();
                self.channels[channel].end()?;
                continue;
            }
            let Some(credit) = self.channels[*channel].try_reserve(item.byte_len()) else {
                return Ok(false);
            };
            self.send_front(credit)?;
        }
        self.is_urgent = false;
        if self.builders.iter().all(BatchBuilder::is_empty) {
            self.flush_at = None;
        }
        Ok(true)
    }

    /// Sends all pending items, waiting for credit if necessary. Cancel-safe.
    pub async fn drain(&mut self) -> Result<(), ChannelClosed> {
        while !self.try_drain()? {
            if let Some((channel, item)) = self.pending.front() {
                let began = Instant::now();
                let credit = self.channels[*channel].reserve(item.byte_len()).await;
                if let Some(pace) = &mut self.pace {
                    pace.waited(began.elapsed());
                }
                self.send_front(credit)?;
            }
        }
        Ok(())
    }

    fn send_front(&mut self, credit: Credit) -> Result<(), ChannelClosed> {
        let Some((channel, item)) = self.pending.pop_front() else { return Ok(()) };
        if let (Some(pace), Item::Batch(batch)) = (&mut self.pace, &item)
            && pace.sent(batch.byte_len())
        {
            pace.end_round(Instant::now());
            self.follow_pace();
        }
        self.channels[channel].send(credit, item)
    }

    /// Returns the number of batches written. A broadcast batch counts once per channel.
    pub fn batches_out(&self) -> u64 {
        self.batches_out
    }

    /// Returns the number of items that wait to be sent.
    pub fn pending(&self) -> usize {
        self.pending.len()
    }

    /// Returns the number of bytes written. A broadcast batch counts once per channel.
    pub fn bytes_out(&self) -> u64 {
        self.bytes_out
    }
}

#[cfg(test)]
mod tests;
#[cfg(test)]
mod watermark_tests;
