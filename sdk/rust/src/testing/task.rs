//! A subtask of a segment: its host, and its current instance.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::host::{Output, ToyHost};
use crate::accumulators::Accumulated;
use crate::batch::BatchWriter;
use crate::error::{Error, Result};
use crate::host::{Clock, Host, Subtask};
use crate::program::Program;
use crate::runtime::{Instance, OpenContext, Polled, StateDescriptor, StateKind};

/// Builds the program again, as every instance does.
pub(super) type BuildProgram = Rc<dyn Fn() -> Result<Program>>;

pub(super) struct Task {
    build: BuildProgram,
    context: OpenContext,
    pub host: Rc<ToyHost>,
    instance: Instance,
    pub descriptors: Vec<StateDescriptor>,
    /// The nodes' watermarks, which a new instance receives.
    watermarks: BTreeMap<u32, i64>,
    /// The watermarks that a savepoint stores: those of nodes with keyed state, but never the final one.
    stored_watermarks: BTreeMap<u32, i64>,
    /// Each node's current split, and that split's watermark when it was selected. A new instance receives both.
    turns: BTreeMap<u32, (u32, i64)>,
}

impl Task {
    pub fn new(build: BuildProgram, context: OpenContext, subtask: Subtask) -> Result<Self> {
        let mut host = ToyHost::new(subtask.max_parallelism);
        host.subtask = subtask;
        let host = Rc::new(host);
        let instance = build()?.open(Rc::clone(&host) as Rc<dyn Host>, &context)?;
        let descriptors = instance.states().to_vec();
        host.set_states(&descriptors);
        Ok(Self {
            build,
            context,
            host,
            instance,
            descriptors,
            watermarks: BTreeMap::new(),
            stored_watermarks: BTreeMap::new(),
            turns: BTreeMap::new(),
        })
    }

    /// Returns the output since the last call, or an error if the instance broke the contract.
    pub fn take_outputs(&self) -> Result<Vec<Output>> {
        match self.host.fault() {
            Some(fault) => Err(Error::msg(format_args!("a bug in the SDK, please report it: {fault}"))),
            None => Ok(self.host.take_outputs()),
        }
    }

    /// Delivers a batch. With `is_skipping`, rows that cannot be decoded are skipped.
    pub fn process(&mut self, node: u32, port: u32, batch: &[u8], is_skipping: bool) -> Result<()> {
        self.host.set_skipping(is_skipping);
        self.instance.process(node, port, batch)
    }

    pub fn poll(&mut self, node: u32, split: &[u8], offset: &[u8], bytes_max: u32) -> Result<Polled> {
        self.instance.poll(node, split, offset, bytes_max)
    }

    fn watermark_of(&self, node: u32) -> i64 {
        self.watermarks.get(&node).copied().unwrap_or(i64::MIN)
    }

    pub fn watermark(&mut self, node: u32, timestamp: i64) -> Result<()> {
        // After a restore, the inputs' watermark starts behind the node's.
        if timestamp <= self.watermark_of(node) {
            return Ok(());
        }

        let is_keyed = self.descriptors.iter().any(|state| state.node == node && state.kind == StateKind::Keyed);
        if is_keyed && timestamp < i64::MAX {
            self.stored_watermarks.insert(node, timestamp);
        }
        self.watermarks.insert(node, timestamp);
        self.instance.watermark(node, timestamp)
    }

    pub fn finish(&mut self, node: u32) -> Result<()> {
        self.instance.finish(node)
    }

    pub fn turn(&mut self, node: u32, split: u32, watermark: i64) -> Result<()> {
        self.turns.insert(node, (split, watermark));
        self.instance.turn(node, split, watermark)
    }

    /// Delivers a chunk of due timers. Returns whether there was one.
    pub fn fire(&mut self, node: u32, clock: Clock, up_to: i64, count_max: usize) -> Result<bool> {
        let Some(due) = self.host.take_due(node, clock, up_to, count_max) else { return Ok(false) };
        let watermark = match clock {
            Clock::EventTime => up_to.max(self.watermark_of(node)),
            Clock::ProcessingTime => self.watermark_of(node),
        };
        self.instance.timers(node, clock, watermark, &due)?;
        Ok(true)
    }

    /// Asks a node for a periodic watermark.
    pub fn ask_for_watermark(&mut self, node: u32) -> Result<()> {
        let watermark = self.watermark_of(node);
        self.instance.timers(node, Clock::ProcessingTime, watermark, BatchWriter::new(true, true).finish())
    }

    pub fn set_now_ms(&self, now_ms: i64) {
        self.host.set_now_ms(now_ms);
    }

    /// Returns the numbers of state entries and of timers that the host has.
    pub fn kept(&self) -> (usize, usize) {
        self.host.kept()
    }

    /// Returns the number of `get` calls to the host.
    pub fn gets(&self) -> u64 {
        self.host.gets()
    }

    /// Returns the values of the accumulators with this name.
    pub fn accumulated(&self, name: &str) -> Vec<Accumulated> {
        self.host.accumulated(name)
    }

    pub fn flush(&mut self) -> Result<()> {
        self.instance.pre_barrier()?;
        self.host.begin_flush();
        self.instance.flush();
        self.host.end_flush();
        Ok(())
    }

    /// Simulates a restore from a savepoint: keeps all state and timers, and the stored watermarks.
    pub fn restore(&mut self) -> Result<()> {
        self.watermarks.clone_from(&self.stored_watermarks);
        self.turns.clear();
        self.replace()
    }

    /// Flushes the instance, discards it and opens another one.
    pub fn replace(&mut self) -> Result<()> {
        self.flush()?;
        self.instance = (self.build)()?.open(Rc::clone(&self.host) as Rc<dyn Host>, &self.context)?;
        if self.instance.states() != self.descriptors {
            return Err(Error::msg("the builder is not deterministic: another instance declares different states"));
        }
        for (node, timestamp) in &self.watermarks {
            self.instance.resume(*node, *timestamp)?;
        }
        for (node, (split, watermark)) in &self.turns {
            self.instance.turn(*node, *split, *watermark)?;
        }
        Ok(())
    }
}
