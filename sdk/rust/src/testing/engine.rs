//! Runs a graph in one thread, with a queue of batches and watermarks between subtasks.

use std::collections::{BTreeMap, VecDeque};

use super::host::Output;
use super::layout::{Layout, is_own};
use super::random::Random;
use super::route::{Turn, connects, spread};
use super::splits::{SplitWatermarks, generators_behind};
use super::stand_ins::{Component, StandIns, skips_undecodable};
use super::task::{BuildProgram, Task};
use crate::accumulators::Accumulated;
use crate::batch::{BatchReader, BatchWriter};
use crate::error::{Error, Result};
use crate::graph::{Edge, NodeKind, StreamGraph};
use crate::host::{Clock, Subtask};
use crate::runtime::{OpenContext, PollStatus};

/// A subtask of a node.
type Place = (u32, u32);

/// The limits of instances.
#[derive(Debug, Clone)]
pub(super) struct Bounds {
    pub parallelism: u32,
    pub max_parallelism: u32,
    pub batch_bytes: u32,
    pub record_bytes_max: u32,
    pub state_cache_bytes: u32,
    pub timers_per_call: usize,
    /// Whether a run with a seed may divide a chain among several instances.
    pub divides_chains: bool,
}

impl Default for Bounds {
    fn default() -> Self {
        Self {
            parallelism: 1,
            max_parallelism: 128,
            batch_bytes: 64 * 1024,
            record_bytes_max: 16 << 20,
            state_cache_bytes: 8 << 20,
            // Few, so that tests cross the boundaries between calls.
            timers_per_call: 3,
            divides_chains: true,
        }
    }
}

enum Content {
    Batch(Vec<u8>),
    Watermark(i64),
}

struct Message {
    edge: usize,
    from: u32,
    to: u32,
    content: Content,
}

/// A row that reached a sink.
#[derive(Debug, Clone)]
pub(super) struct SinkRow {
    pub timestamp: i64,
    pub payload: Vec<u8>,
}

pub(super) struct Engine {
    build: BuildProgram,
    pub graph: StreamGraph,
    layout: Layout,
    bounds: Bounds,
    stand_ins: StandIns,
    pub tasks: BTreeMap<(usize, u32), Task>,
    queue: VecDeque<Message>,
    turns: BTreeMap<(usize, u32), Turn>,
    /// The watermark of each channel, by edge, producer and target subtask.
    channels: BTreeMap<(usize, u32, u32), i64>,
    /// The watermarks that nodes have received, and those that they have sent.
    told: BTreeMap<Place, i64>,
    sent: BTreeMap<Place, i64>,
    /// The per-split watermarks of each operator that generates watermarks for a source.
    splits: BTreeMap<Place, SplitWatermarks>,
    sinks: BTreeMap<u32, Vec<SinkRow>>,
    random: Option<Random>,
}

impl Engine {
    pub fn new(build: BuildProgram, bounds: Bounds, stand_ins: StandIns, seed: Option<u64>) -> Result<Self> {
        let graph = build()?.graph().clone();
        let mut random = seed.map(Random);
        let layout = Layout::new(&graph, if bounds.divides_chains { random.as_mut() } else { None });
        let mut engine = Self {
            build,
            graph,
            layout,
            bounds,
            stand_ins,
            tasks: BTreeMap::new(),
            queue: VecDeque::new(),
            turns: BTreeMap::new(),
            channels: BTreeMap::new(),
            told: BTreeMap::new(),
            sent: BTreeMap::new(),
            splits: BTreeMap::new(),
            sinks: BTreeMap::new(),
            random,
        };
        for (segment, nodes) in engine.layout.segments.clone().into_iter().enumerate() {
            for subtask in 0..engine.parallelism(nodes[0]) {
                let context = OpenContext {
                    operators: nodes.clone(),
                    batch_bytes: engine.bounds.batch_bytes,
                    record_bytes_max: engine.bounds.record_bytes_max,
                    state_cache_bytes: engine.bounds.state_cache_bytes,
                };
                let (parallelism, max_parallelism) = (engine.parallelism(nodes[0]), engine.bounds.max_parallelism);
                let task =
                    Task::new(engine.build.clone(), context, Subtask { index: subtask, parallelism, max_parallelism })?;
                engine.tasks.insert((segment, subtask), task);
            }
        }
        Ok(engine)
    }

    pub fn parallelism(&self, node: u32) -> u32 {
        self.graph.nodes[node as usize].parallelism.unwrap_or(self.bounds.parallelism)
    }

    /// Returns the node of this name for which `is_wanted` returns `true`.
    pub fn find(&self, name: &str, is_wanted: fn(&NodeKind) -> bool) -> Option<u32> {
        let found = self.graph.nodes.iter().position(|node| is_wanted(&node.kind) && node.name == name);
        found.map(|node| node as u32)
    }

    /// Returns the rows that reached a sink since the last call.
    pub fn take_sink(&mut self, node: u32) -> Vec<SinkRow> {
        self.sinks.remove(&node).unwrap_or_default()
    }

    /// Returns the numbers of state entries and of timers that the hosts have.
    pub fn kept(&self) -> (usize, usize) {
        let kept = self.tasks.values().map(Task::kept);
        kept.fold((0, 0), |sum, kept| (sum.0 + kept.0, sum.1 + kept.1))
    }

    /// Returns the number of `get` calls to the hosts.
    pub fn gets(&self) -> u64 {
        self.tasks.values().map(Task::gets).sum()
    }

    /// Returns the value of an accumulator over all subtasks and operators.
    pub fn accumulated(&self, name: &str) -> Option<Accumulated> {
        self.tasks.values().flat_map(|task| task.accumulated(name)).reduce(Accumulated::merged)
    }

    fn task(&mut self, (node, subtask): Place) -> Result<&mut Task> {
        let segment = self.layout.segment_of.get(&node).copied();
        let task = segment.and_then(|segment| self.tasks.get_mut(&(segment, subtask)));
        task.ok_or_else(|| Error::msg(format_args!("node {node} has no subtask {subtask}")))
    }

    /// Flushes and replaces all instances.
    pub fn replace_all(&mut self) -> Result<()> {
        self.each_task(Task::replace)
    }

    /// Simulates taking a savepoint and restoring it.
    pub fn restore_all(&mut self) -> Result<()> {
        self.flush_all()?;
        self.each_task(Task::restore)?;
        self.channels.clear();
        self.told.clear();
        self.sent.clear();
        self.splits.clear();
        Ok(())
    }

    /// Flushes all instances.
    pub fn flush_all(&mut self) -> Result<()> {
        self.each_task(Task::flush)
    }

    /// Runs a function for each task, and processes the output that its instance emits.
    fn each_task(&mut self, act: fn(&mut Task) -> Result<()>) -> Result<()> {
        let places: Vec<(usize, u32)> = self.tasks.keys().copied().collect();
        for (segment, subtask) in places {
            let place = (self.layout.segments[segment][0], subtask);
            act(self.task(place)?)?;
            self.drain(place)?;
        }
        self.run()
    }

    /// Replaces or flushes the instance at random, before a call.
    fn disturb(&mut self, place: Place) -> Result<()> {
        match self.random.as_mut().map(|random| random.below(8)) {
            Some(0 | 1) => self.task(place)?.replace()?,
            Some(2) => self.task(place)?.flush()?,
            _ => return Ok(()),
        }
        self.drain(place)
    }

    /// Sends a batch out of a node.
    pub fn emit(&mut self, (node, subtask): Place, port: u32, bytes: &[u8]) -> Result<()> {
        let is_of_port = |edge: &Edge| edge.source == node && edge.source_port == port;
        let mut is_read = false;
        for (index, edge) in self.graph.edges.iter().enumerate().filter(|(_, edge)| is_of_port(edge)) {
            if self.layout.is_fused(&self.graph, edge) {
                continue;
            }
            is_read = true;
            let targets = self.parallelism(edge.target);
            let groups = self.bounds.max_parallelism;
            let turn = self.turns.entry((index, subtask)).or_default();
            for (to, bytes) in spread(edge.partitioning, bytes.to_vec(), subtask, targets, groups, turn)? {
                self.queue.push_back(Message { edge: index, from: subtask, to, content: Content::Batch(bytes) });
            }
        }
        if is_read {
            Ok(())
        } else {
            Err(Error::msg(format_args!("node {node} emits to port {port}, which has no edge")))
        }
    }

    /// Sends a watermark out of a node, unless it does not advance.
    pub fn emit_watermark(&mut self, place: Place, timestamp: i64) -> Result<()> {
        let (node, subtask) = place;
        let sent = self.sent.entry(place).or_insert(i64::MIN);
        if timestamp <= *sent {
            return Ok(());
        }
        *sent = timestamp;
        let edges: Vec<(usize, Edge)> = self.graph.edges.iter().copied().enumerate().collect();
        for (index, edge) in edges.into_iter().filter(|(_, edge)| edge.source == node) {
            if self.layout.is_fused(&self.graph, &edge) {
                self.receive_watermark(index, subtask, subtask, timestamp)?;
                continue;
            }
            for to in (0..self.parallelism(edge.target)).filter(|to| connects(edge.partitioning, subtask, *to)) {
                let content = Content::Watermark(timestamp);
                self.queue.push_back(Message { edge: index, from: subtask, to, content });
            }
        }
        Ok(())
    }

    fn receive_watermark(&mut self, edge: usize, from: u32, to: u32, timestamp: i64) -> Result<()> {
        self.channels.insert((edge, from, to), timestamp);
        let target = self.graph.edges[edge].target;
        let mut least = i64::MAX;
        for (index, edge) in self.graph.edges.iter().enumerate().filter(|(_, edge)| edge.target == target) {
            for from in (0..self.parallelism(edge.source)).filter(|from| connects(edge.partitioning, *from, to)) {
                least = least.min(self.channels.get(&(index, from, to)).copied().unwrap_or(i64::MIN));
            }
        }
        let told = self.told.entry((target, to)).or_insert(i64::MIN);
        if least <= *told {
            return Ok(());
        }
        *told = least;
        self.advance((target, to), least)
    }

    /// Advances a node's watermark.
    fn advance(&mut self, place: Place, timestamp: i64) -> Result<()> {
        let node = &self.graph.nodes[place.0 as usize];
        let generates_watermarks = node.generates_watermarks;
        if is_own(&node.kind) {
            self.fire(place, Clock::EventTime, timestamp)?;
            self.task(place)?.watermark(place.0, timestamp)?;
            self.drain(place)?;

            if timestamp == i64::MAX {
                self.task(place)?.finish(place.0)?;
                self.drain(place)?;
                self.fire(place, Clock::EventTime, timestamp)?;
            }
        }
        if generates_watermarks { Ok(()) } else { self.emit_watermark(place, timestamp) }
    }

    fn fire(&mut self, place: Place, clock: Clock, up_to: i64) -> Result<()> {
        let count_max = self.bounds.timers_per_call;
        loop {
            self.disturb(place)?;
            if !self.task(place)?.fire(place.0, clock, up_to, count_max)? {
                return Ok(());
            }
            self.drain(place)?;
        }
    }

    /// Sets the wall clock of all subtasks and fires the due timers.
    pub fn set_processing_time(&mut self, now_ms: i64) -> Result<()> {
        for task in self.tasks.values() {
            task.set_now_ms(now_ms);
        }
        let nodes: Vec<u32> = self.layout.segment_of.keys().copied().collect();
        for node in nodes {
            for subtask in 0..self.parallelism(node) {
                self.fire((node, subtask), Clock::ProcessingTime, now_ms)?;
                if self.graph.nodes[node as usize].periodic_watermarks {
                    self.ask_for_watermarks((node, subtask))?;
                }
            }
        }
        self.run()
    }

    /// Asks a node for its periodic watermarks.
    fn ask_for_watermarks(&mut self, place: Place) -> Result<()> {
        let splits = self.splits.get(&place).map(SplitWatermarks::in_turn);
        if splits.is_none() {
            self.task(place)?.ask_for_watermark(place.0)?;
            self.drain(place)?;
        }
        for split in splits.unwrap_or_default() {
            self.turn_to(place, split)?;
            self.task(place)?.ask_for_watermark(place.0)?;
            self.drain(place)?;
        }
        Ok(())
    }

    /// Processes the output that an instance has emitted.
    fn drain(&mut self, place: Place) -> Result<()> {
        for output in self.task(place)?.take_outputs()? {
            match output {
                Output::Batch { node, port, bytes } => self.emit((node, place.1), port, &bytes)?,
                Output::Watermark { node, timestamp } => {
                    let splits = self.splits.get_mut(&(node, place.1));
                    let timestamp = splits.map_or(timestamp, |splits| splits.emitted(timestamp));
                    self.emit_watermark((node, place.1), timestamp)?;
                }
            }
        }
        Ok(())
    }

    /// Processes messages until the queue is empty.
    pub fn run(&mut self) -> Result<()> {
        while let Some(message) = self.queue.pop_front() {
            match message.content {
                Content::Watermark(timestamp) => {
                    self.receive_watermark(message.edge, message.from, message.to, timestamp)?;
                }
                Content::Batch(bytes) => self.receive(message.edge, message.to, &bytes)?,
            }
        }
        Ok(())
    }

    fn receive(&mut self, edge: usize, to: u32, bytes: &[u8]) -> Result<()> {
        let edge = self.graph.edges[edge];
        let place = (edge.target, to);
        match &self.graph.nodes[edge.target as usize].kind {
            NodeKind::NativeSink(_) => {
                let rows = BatchReader::new(bytes)?;
                let rows = rows.rows().map(|row| SinkRow { timestamp: row.timestamp, payload: row.payload.to_vec() });
                self.sinks.entry(edge.target).or_default().extend(rows);
                Ok(())
            }
            NodeKind::Operator(code) => match &code.component {
                None => {
                    self.disturb(place)?;
                    let is_skipping = skips_undecodable(&self.graph.nodes[edge.source as usize].kind);
                    self.task(place)?.process(edge.target, edge.target_port, bytes, is_skipping)?;
                    self.drain(place)
                }
                Some(component) => {
                    let component = self.stand_ins.component(component)?;
                    self.stand_in(place, &component, bytes)
                }
            },
            NodeKind::NativeOperator(_) => {
                let name = &self.graph.nodes[edge.target as usize].name;
                let service = self.stand_ins.service(name, edge.format)?;
                self.stand_in(place, &service, bytes)
            }
            NodeKind::Source(_) | NodeKind::NativeSource(_) => Err(Error::msg("a source has an input")),
        }
    }

    fn stand_in(&mut self, place: Place, stand_in: &Component, bytes: &[u8]) -> Result<()> {
        let batch = BatchReader::new(bytes)?;
        let mut output = BatchWriter::new(batch.is_timestamped(), false);
        for row in batch.rows() {
            for payload in stand_in(row.payload) {
                output.row(row.timestamp, &[], &payload);
            }
        }
        let output = output.finish().to_vec();
        self.emit(place, 0, &output)
    }

    /// Switches a source's subtask to a split, from which its next records come.
    pub fn turn(&mut self, (source, subtask): Place, split: u32) -> Result<()> {
        for node in generators_behind(&self.graph, source) {
            if is_own(&self.graph.nodes[node as usize].kind) {
                self.turn_to((node, subtask), split)?;
            }
        }
        Ok(())
    }

    fn turn_to(&mut self, place: Place, split: u32) -> Result<()> {
        let watermark = self.splits.entry(place).or_default().turn(split);
        self.task(place)?.turn(place.0, split, watermark)
    }

    /// Ends a split of a source's subtask.
    pub fn end_split(&mut self, (source, subtask): Place, split: u32) -> Result<()> {
        for node in generators_behind(&self.graph, source) {
            let splits = self.splits.get_mut(&(node, subtask));
            if let Some(timestamp) = splits.and_then(|splits| splits.end(split)) {
                self.emit_watermark((node, subtask), timestamp)?;
            }
        }
        self.run()
    }

    /// Reads a source of this component to its end.
    pub fn read_source(&mut self, node: u32) -> Result<()> {
        let parallelism = self.parallelism(node);
        let splits = (self.build)()?.splits(node, parallelism)?;
        for ((subtask, split), number) in (0..parallelism).cycle().zip(&splits).zip(0..) {
            let place = (node, subtask);
            let mut offset = Vec::new();
            self.turn(place, number)?;
            loop {
                self.disturb(place)?;
                let bytes_max = self.bounds.batch_bytes;
                let polled = self.task(place)?.poll(node, split, &offset, bytes_max)?;
                self.drain(place)?;
                self.run()?;
                offset = polled.offset;
                match polled.status {
                    PollStatus::More => {}
                    PollStatus::Finished => break,
                    PollStatus::Idle { .. } => {
                        let name = &self.graph.nodes[node as usize].name;
                        return Err(Error::msg(format_args!("'{name}' is idle; a pipeline needs bounded sources")));
                    }
                }
            }
            self.end_split(place, number)?;
        }
        Ok(())
    }
}
