//! The watermark of a gate: the minimum of its channels. Flink's `StatusWatermarkValve`.
//!
//! Invariants:
//! - The gate's watermark never decreases. If a channel becomes active again with a lower watermark, the gate ignores
//!   that watermark until the channel has caught up. But a channel that has never had a watermark holds the gate
//!   back, unlike in Flink: its producer has just begun to read its first split.
//! - Idle channels hold nothing back, and the gate ignores their watermarks until they are active again. A gate is idle
//!   while all its open channels are idle. Ended channels are ignored until all have ended.
//! - Producers that all read the same subtasks become idle and active together. Their channels always hold the watermark
//!   back, or else the first one to wake up would make the results of the others late.
//! - Only the end of all channels gives the final watermark. In Flink, one channel's does while the others are idle, which
//!   makes all their further rows late.

use millrace_types::{EventTime, MAX_EVENT_TIME, MIN_EVENT_TIME};

/// Effect of a channel's event on its gate. The watermark comes before the status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct GateProgress {
    /// The gate's watermark, if it has advanced.
    pub watermark: Option<EventTime>,
    /// Whether the gate is idle from now on, if that has changed.
    pub idle: Option<bool>,
    /// Whether the last channel of the gate has ended just now.
    pub ended: bool,
}

/// Combines the watermarks of a gate's channels.
#[derive(Debug, Clone)]
pub struct WatermarkValve {
    channels: Vec<Channel>,
    watermark: EventTime,
    idle: bool,
    /// Number of participating channels whose watermark equals the gate's. At 0 the gate's watermark is recomputed.
    at_least: usize,
    /// Number of active channels.
    active: usize,
    /// Number of channels that have not ended.
    open: usize,
    stale: u64,
    /// If the channels idle together: which of them are idle or have ended.
    resting: Option<Vec<bool>>,
}

#[derive(Debug, Clone)]
struct Channel {
    watermark: EventTime,
    /// Whether the channel counts toward the minimum: it is active, and its watermark is at least the gate's.
    takes_part: bool,
    idle: bool,
    ended: bool,
}

impl WatermarkValve {
    /// Returns the valve of a gate with this number of channels, all of them active.
    pub fn new(channels: usize) -> Self {
        let channel = Channel { watermark: MIN_EVENT_TIME, takes_part: true, idle: false, ended: false };
        Self {
            channels: vec![channel; channels],
            watermark: MIN_EVENT_TIME,
            idle: false,
            at_least: channels,
            active: channels,
            open: channels,
            stale: 0,
            resting: None,
        }
    }

    /// Returns the valve of channels whose producers become idle and active together.
    pub fn idling_together(channels: usize) -> Self {
        Self { resting: Some(vec![false; channels]), ..Self::new(channels) }
    }

    /// Applies a watermark from a channel. The watermark is stale if it does not exceed the channel's previous one, or
    /// if the channel is idle or has ended. Stale watermarks are counted and ignored.
    ///
    /// # Panics
    /// If there is no such channel.
    pub fn watermark(&mut self, channel: usize, watermark: EventTime) -> GateProgress {
        if watermark == MAX_EVENT_TIME {
            // The channel's end follows.
            return GateProgress::default();
        }
        let state = &mut self.channels[channel];
        if state.ended || state.idle || watermark <= state.watermark {
            self.stale += 1;
            return GateProgress::default();
        }
        let last = std::mem::replace(&mut state.watermark, watermark);
        if state.takes_part {
            self.at_least -= usize::from(last == self.watermark);
        } else {
            self.admit(channel);
        }
        GateProgress { watermark: self.advance(), ..GateProgress::default() }
    }

    /// Sets whether a channel is idle. Has no effect if the status is unchanged or the channel has ended.
    ///
    /// # Panics
    /// If there is no such channel.
    pub fn status(&mut self, channel: usize, idle: bool) -> GateProgress {
        if self.resting.is_some() {
            let rests = idle || self.channels[channel].ended;
            return GateProgress { idle: self.rest(channel, rests), ..GateProgress::default() };
        }
        let state = &mut self.channels[channel];
        if state.ended || state.idle == idle {
            return GateProgress::default();
        }
        state.idle = idle;
        if idle {
            return self.leave(channel);
        }
        if state.watermark == MIN_EVENT_TIME {
            state.watermark = self.watermark;
        }
        self.active += 1;
        self.admit(channel);
        let idle = std::mem::replace(&mut self.idle, false).then_some(false);
        GateProgress { watermark: self.advance(), idle, ended: false }
    }

    /// Ends a channel, which then no longer holds the watermark back. A second end is counted and has no effect.
    ///
    /// # Panics
    /// If there is no such channel.
    pub fn end(&mut self, channel: usize) -> GateProgress {
        let state = &mut self.channels[channel];
        if state.ended {
            self.stale += 1;
            return GateProgress::default();
        }
        state.ended = true;
        self.open -= 1;
        if self.open > 0 {
            // An idle channel is already excluded from the minimum.
            let progress = if state.idle { GateProgress::default() } else { self.leave(channel) };
            return GateProgress { idle: self.rest(channel, true).or(progress.idle), ..progress };
        }
        self.watermark = MAX_EVENT_TIME;
        let idle = std::mem::replace(&mut self.idle, false).then_some(false);
        GateProgress { watermark: Some(MAX_EVENT_TIME), idle, ended: true }
    }

    /// Returns the number of outdated watermarks and ends.
    pub fn stale(&self) -> u64 {
        self.stale
    }

    /// Among channels that idle together, notes whether one rests. Returns the gate's status if that has changed.
    fn rest(&mut self, channel: usize, rests: bool) -> Option<bool> {
        let resting = self.resting.as_mut()?;
        resting[channel] = rests;
        let idle = self.open > 0 && resting.iter().all(|rests| *rests);
        (std::mem::replace(&mut self.idle, idle) != idle).then_some(idle)
    }

    /// Includes an active channel in the minimum if its watermark has reached the gate's.
    fn admit(&mut self, channel: usize) {
        let state = &mut self.channels[channel];
        state.takes_part = state.watermark >= self.watermark;
        self.at_least += usize::from(state.watermark == self.watermark);
    }

    /// Removes a channel that was active.
    fn leave(&mut self, channel: usize) -> GateProgress {
        self.active -= 1;
        let state = &mut self.channels[channel];
        let held_back = std::mem::replace(&mut state.takes_part, false) && state.watermark == self.watermark;
        self.at_least -= usize::from(held_back);
        if self.active > 0 {
            return GateProgress { watermark: self.advance(), ..GateProgress::default() };
        }
        self.idle = true;
        // All open channels are idle. If this channel held the gate back, advance to their highest watermark.
        let most = self.channels.iter().filter(|channel| !channel.ended).map(|channel| channel.watermark).max();
        let watermark = most.filter(|most| held_back && *most > self.watermark);
        self.watermark = watermark.unwrap_or(self.watermark);
        GateProgress { watermark, idle: Some(true), ended: false }
    }

    /// Raises the gate's watermark if no participating channel holds it back.
    fn advance(&mut self) -> Option<EventTime> {
        if self.at_least > 0 {
            return None;
        }
        let taking_part = || self.channels.iter().filter(|channel| channel.takes_part);
        let least = taking_part().map(|channel| channel.watermark).min()?;
        debug_assert!(least > self.watermark, "a gate's watermark rises");
        self.at_least = taking_part().filter(|channel| channel.watermark == least).count();
        self.watermark = least;
        // At least one active channel is at the new watermark.
        debug_assert!(self.at_least > 0 && self.active > 0);
        Some(least)
    }
}
