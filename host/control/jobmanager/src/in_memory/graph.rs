//! Runs all operators of a graph as one subtask. The caller stands in for its connectors.
//!
//! Invariant: the output of a call is passed on before the next input is accepted.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use millrace_graph::{JobGraph, StreamEdge};
use millrace_sandbox::{Care, GuestError};
use millrace_types::{EventTime, Failure, FailureKind, MIN_EVENT_TIME, NodeId, TimerClock};
use millrace_wire::BatchView;

use super::host::{Instance, LOG_LINES_MAX, timer_batch};
use super::memory::RunMemory;
use super::specs::all_edges;
use crate::error::DispatcherError;

const TIMERS_PER_CALL: usize = 1024;

/// Receives the records for native sinks and native operators.
pub(crate) trait Sinks {
    fn accept(&mut self, node: NodeId, batch: &BatchView) -> Result<(), DispatcherError>;

    /// Returns what a native operator emits for records that it has accepted. By default, they end there.
    fn results_of(&mut self, _node: NodeId, _batch: &BatchView) -> Result<Option<BatchView>, DispatcherError> {
        Ok(None)
    }
}

pub(crate) struct GraphRun<'a, S> {
    pub sinks: S,
    pub log: Vec<String>,
    /// How many batches of an operator's timers may fire in a row. A timer can set another one for ever.
    pub timer_calls_max: usize,
    /// Whether that limit was reached.
    pub has_dropped_timers: bool,
    graph: &'a JobGraph,
    edges: Vec<StreamEdge>,
    memory: Arc<RunMemory>,
    instances: Vec<Instance>,
    /// The instance of each operator.
    places: BTreeMap<NodeId, usize>,
    /// The input that waits for each node, with its port.
    queues: BTreeMap<NodeId, VecDeque<(u32, BatchView)>>,
    /// The last watermark that each operator has received.
    watermarks: BTreeMap<NodeId, EventTime>,
}

impl<'a, S: Sinks> GraphRun<'a, S> {
    pub fn new(graph: &'a JobGraph, memory: Arc<RunMemory>, sinks: S) -> Self {
        Self {
            sinks,
            log: Vec::new(),
            timer_calls_max: usize::MAX,
            has_dropped_timers: false,
            graph,
            edges: all_edges(graph),
            memory,
            instances: Vec::new(),
            places: BTreeMap::new(),
            queues: BTreeMap::new(),
            watermarks: BTreeMap::new(),
        }
    }

    /// Adds an open instance. They have to be added in topological order.
    pub fn add(&mut self, mut instance: Instance) {
        for node in instance.host_mut().watermarks.keys() {
            self.places.insert(*node, self.instances.len());
        }
        self.instances.push(instance);
    }

    pub fn cpu_time(&self) -> Duration {
        self.instances.iter().map(Instance::cpu_time).sum()
    }

    pub fn has_unserved_requests(&self) -> bool {
        self.instances.iter().any(Instance::has_unserved_requests)
    }

    /// Returns whether an operator has a timer that waits for a watermark, and not merely for the end of the input.
    pub fn awaits_watermark(&mut self, node: NodeId) -> bool {
        let Some(&place) = self.places.get(&node) else { return false };
        let mut timers = self.instances[place].host_mut().timers.all(node, TimerClock::EventTime);
        timers.any(|timer| timer.timestamp() < EventTime::MAX)
    }

    pub async fn set_care(&mut self, care: Care) -> Result<(), DispatcherError> {
        for instance in &mut self.instances {
            instance.set_care(care).await.map_err(Failure::from)?;
        }
        Ok(())
    }

    /// Passes records of a source through the graph.
    pub async fn push(&mut self, source: NodeId, batch: &BatchView) -> Result<(), DispatcherError> {
        self.route(source, 0, batch);
        self.settle().await
    }

    /// Makes the operators hand over the records and timers that they hold until a checkpoint.
    pub async fn flush(&mut self) -> Result<(), DispatcherError> {
        for place in 0..self.instances.len() {
            let outcome = self.instances[place].pre_barrier().await;
            self.pass_on(place, outcome).await?;
            let outcome = self.instances[place].flush().await;
            self.pass_on(place, outcome).await?;
        }
        Ok(())
    }

    /// Passes the generators' watermarks through the graph. Without this, event time stands still until the end.
    pub async fn advance_watermarks(&mut self) -> Result<(), DispatcherError> {
        let mut emitted = BTreeMap::new();
        for vertex in &self.graph.vertices {
            for (id, node) in &vertex.nodes {
                let mut watermark = self.lowest_input(*id, &emitted);
                let Some(&place) = self.places.get(id) else {
                    emitted.insert(*id, watermark);
                    continue;
                };
                if watermark > self.watermark_of(*id) {
                    self.advance(*id, watermark).await?;
                }

                if node.generates_watermarks {
                    watermark = self.instances[place].host_mut().watermarks[id];
                }
                emitted.insert(*id, watermark);
            }
        }
        Ok(())
    }

    /// Ends an operator's input. The operators before it must have finished.
    pub async fn finish(&mut self, node: NodeId) -> Result<(), DispatcherError> {
        self.advance(node, EventTime::MAX).await?;

        let place = self.place_of(node)?;
        let outcome = self.instances[place].finish(node).await;
        self.pass_on(place, outcome).await?;
        self.fire(node, TimerClock::EventTime, EventTime::MAX).await
    }

    /// Fires an operator's timers up to a time, including those that are set meanwhile.
    pub async fn fire(&mut self, node: NodeId, clock: TimerClock, upto: EventTime) -> Result<(), DispatcherError> {
        let place = self.place_of(node)?;
        let watermark = self.watermark_of(node);

        for _ in 0..self.timer_calls_max {
            let host = self.instances[place].host_mut();
            let due = host.timers.due(node, clock, upto, TIMERS_PER_CALL);
            let Some(last) = due.last() else { return Ok(()) };
            if clock == TimerClock::ProcessingTime {
                host.pass_time_of(last);
            }

            let outcome = self.instances[place].timers(node, clock, watermark, &timer_batch(&due)).await;
            self.pass_on(place, outcome).await?;
        }

        let timers = &mut self.instances[place].host_mut().timers;
        while !timers.due(node, clock, upto, TIMERS_PER_CALL).is_empty() {
            self.has_dropped_timers = true;
        }
        Ok(())
    }

    async fn advance(&mut self, node: NodeId, watermark: EventTime) -> Result<(), DispatcherError> {
        self.watermarks.insert(node, watermark);
        self.fire(node, TimerClock::EventTime, watermark).await?;

        let place = self.place_of(node)?;
        let outcome = self.instances[place].watermark(node, watermark).await;
        self.pass_on(place, outcome).await?;
        self.fire(node, TimerClock::EventTime, watermark).await
    }

    fn watermark_of(&self, node: NodeId) -> EventTime {
        self.watermarks.get(&node).copied().unwrap_or(MIN_EVENT_TIME)
    }

    fn lowest_input(&self, node: NodeId, emitted: &BTreeMap<NodeId, EventTime>) -> EventTime {
        let inputs = self.edges.iter().filter(|edge| edge.target == node);
        let watermarks = inputs.map(|edge| emitted.get(&edge.source).copied().unwrap_or(MIN_EVENT_TIME));
        watermarks.min().unwrap_or(MIN_EVENT_TIME)
    }

    fn place_of(&self, node: NodeId) -> Result<usize, Failure> {
        let place = self.places.get(&node).copied();
        place.ok_or_else(|| Failure::new(FailureKind::Internal, format!("the operator {node} is not open")))
    }

    async fn pass_on(&mut self, place: usize, outcome: Result<(), GuestError>) -> Result<(), DispatcherError> {
        self.take_output(place, outcome)?;
        Box::pin(self.settle()).await
    }

    /// Processes the batches that wait, those of the last nodes first.
    async fn settle(&mut self) -> Result<(), DispatcherError> {
        while let Some((node, (port, batch))) =
            self.queues.iter_mut().rev().find_map(|(node, queue)| Some((*node, queue.pop_front()?)))
        {
            self.memory.remove(batch.byte_len() as u64);
            match self.places.get(&node).copied() {
                Some(place) => {
                    let outcome = self.instances[place].process(node, port, batch.as_bytes()).await;
                    self.take_output(place, outcome)?;
                }
                None => {
                    self.sinks.accept(node, &batch)?;
                    if let Some(results) = self.sinks.results_of(node, &batch)? {
                        self.route(node, 0, &results);
                    }
                }
            }
        }
        Ok(())
    }

    fn take_output(&mut self, place: usize, outcome: Result<(), GuestError>) -> Result<(), Failure> {
        let host = self.instances[place].host_mut();
        self.log.append(&mut host.log);
        self.log.truncate(LOG_LINES_MAX);

        // The sandbox would report this as a broken contract.
        if let Some(reason) = host.rejection.take() {
            return Err(Failure::new(FailureKind::GuestError, reason));
        }
        outcome?;

        for (node, port, batch) in host.take_output() {
            self.route(node, port, &batch);
        }
        Ok(())
    }

    fn route(&mut self, node: NodeId, port: u32, batch: &BatchView) {
        let place = self.places.get(&node);
        for edge in self.edges.iter().filter(|edge| edge.source == node && edge.source_port == port) {
            // An instance passes on the rows between its own operators.
            if place.is_none() || place != self.places.get(&edge.target) {
                self.memory.add(batch.byte_len() as u64);
                self.queues.entry(edge.target).or_default().push_back((edge.target_port, batch.clone()));
            }
        }
    }
}
