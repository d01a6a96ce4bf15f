//! Finds the event time at which an unassigned split begins, by passing its first records to the watermark generators.
//!
//! Invariants:
//! - A preview has no effect. It uses a reader and instances of its own, whose output, logs and counters are dropped.
//! - The result makes no record late that would be on time if its split were the only one. If that cannot be ensured, as
//!   when an operator uses state or fails, the result is the lowest time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_connector_api::{PollStatus, SourceReader, TaskLog};
use millrace_graph::StreamEdge;
use millrace_protocol::TaskDeployment;
use millrace_sandbox::{OperatorInstance, StatelessHost};
use millrace_task_core::lookahead::Preview;
use millrace_types::{BATCH_BYTES, EventTime, Failure, FailureKind, MAX_EVENT_TIME, MIN_EVENT_TIME, NodeId};
use millrace_wire::{BatchBuilder, BatchView};

use crate::run::guest::GuestPlan;
use crate::run::outlet::NATIVE_PORT;
use crate::run::shared::{TaskShared, wall_clock_ms};

/// Maximum number of polls of a split whose records are filtered out before they reach a generator.
const POLLS_MAX: usize = 16;

/// A `turn` to this split tells a generator that its instance serves previews.
const PREVIEW_SPLIT: u32 = u32::MAX;

/// The log of the reader for previews. The task's own reader reports the same when it gets to the split.
pub(crate) struct NoLog;

impl TaskLog for NoLog {
    fn line(&self, _: &str) {}
}

pub(crate) struct Previewer {
    source: NodeId,
    reader: Box<dyn SourceReader>,
    generators: Vec<NodeId>,
    /// The job ignores watermarks that are further ahead of the clock.
    future_ms_max: Option<u64>,
    /// The edges from the source to the generators.
    edges: Vec<StreamEdge>,
    /// Each instance with its operators.
    instances: Vec<(BTreeSet<NodeId>, OperatorInstance<StatelessHost>)>,
    shared: Arc<TaskShared>,
}

/// What a generator has emitted for a split.
#[derive(Default)]
struct Seen {
    earliest: Option<EventTime>,
    watermark: Option<EventTime>,
}

impl Seen {
    /// The timestamps cover the previewed records, and the watermark covers all later ones.
    fn start(&self) -> EventTime {
        let both = self.earliest.zip(self.watermark);
        both.map_or(MIN_EVENT_TIME, |(earliest, watermark)| earliest.saturating_sub(1).min(watermark))
    }
}

impl Previewer {
    pub(crate) fn new(
        task: &TaskDeployment,
        source: NodeId,
        reader: Box<dyn SourceReader>,
        shared: Arc<TaskShared>,
    ) -> Self {
        let generators = task.settings.watermark_holds.looking_ahead.clone();
        let mut needed = generators.clone();
        let mut edges = task.vertex.chained_edges.clone();
        for (node, _) in task.vertex.nodes.iter().rev() {
            if needed.contains(node) {
                needed.extend(edges.iter().filter(|edge| edge.target == *node).map(|edge| edge.source));
            }
        }

        edges.retain(|edge| needed.contains(&edge.target));
        let future_ms_max = task.settings.watermarks.future_ms_max;
        Self { source, reader, generators, future_ms_max, edges, instances: Vec::new(), shared }
    }

    /// Returns a watermark that makes no record of a split late. `plans` describes the task's guest segments.
    pub(crate) async fn start_of(&mut self, preview: &Preview, plans: &[&GuestPlan]) -> EventTime {
        let result = self.try_start_of(preview, plans).await;
        // This closes the file.
        self.reader.drain();

        if result.is_ok() && self.has_called_services() {
            return MIN_EVENT_TIME;
        }
        result.unwrap_or_else(|failure| {
            tracing::debug!(kind = ?failure.kind, "a split cannot be previewed, and holds back the watermark until it is read");
            self.close();
            MIN_EVENT_TIME
        })
    }

    pub(crate) fn close(&mut self) {
        self.instances.clear();
    }

    fn runs(&self, node: NodeId) -> bool {
        self.edges.iter().any(|edge| edge.target == node)
    }

    /// Without its services, a function before the generator might drop records instead of failing.
    fn has_called_services(&self) -> bool {
        self.instances.iter().any(|(_, instance)| instance.has_unserved_requests())
    }

    async fn open(&mut self, plans: &[&GuestPlan]) -> Result<(), Failure> {
        for plan in plans {
            let mut spec = plan.spec.clone();
            spec.operators.retain(|operator| self.runs(operator.node));
            // Requests to other systems must not be sent twice.
            spec.limits.grants.endpoints.clear();

            let nodes: BTreeSet<_> = spec.operators.iter().map(|operator| operator.node).collect();
            if !nodes.is_empty() {
                let host = StatelessHost::new(nodes.clone(), self.shared.variables().resolved);
                let instance = Box::pin(plan.sandbox.open(&plan.component, spec, Box::new(host))).await?;
                self.instances.push((nodes, instance));
            }
        }
        self.turn(PREVIEW_SPLIT).await
    }

    async fn turn(&mut self, split: u32) -> Result<(), Failure> {
        for (nodes, instance) in &mut self.instances {
            for generator in &self.generators {
                if nodes.contains(generator) {
                    instance.turn(*generator, split, MIN_EVENT_TIME).await?;
                }
            }
        }
        Ok(())
    }

    async fn try_start_of(
        &mut self,
        (id, split, offset): &Preview,
        plans: &[&GuestPlan],
    ) -> Result<EventTime, Failure> {
        if self.has_called_services() {
            return Ok(MIN_EVENT_TIME);
        }

        if self.instances.is_empty() {
            self.open(plans).await?;
        }
        self.turn(id.0).await?;

        let mut seen = BTreeMap::new();
        let mut offset = offset.to_vec();
        let mut rows = BatchBuilder::new(self.reader.flags());
        for _ in 0..POLLS_MAX {
            let polled = self.reader.poll(split, &offset, &mut rows, BATCH_BYTES as usize).await?;
            offset = polled.offset;
            if !rows.is_empty() {
                self.process(rows.finish_view(), &mut seen).await?;
            }

            if polled.status == PollStatus::Finished || seen.len() == self.generators.len() {
                return Ok(seen.values().map(Seen::start).min().unwrap_or(MAX_EVENT_TIME));
            }
        }
        Ok(MIN_EVENT_TIME)
    }

    /// Passes a batch of the source down to the generators.
    async fn process(&mut self, batch: BatchView, seen: &mut BTreeMap<NodeId, Seen>) -> Result<(), Failure> {
        let watermark_max = self.future_ms_max.map_or(MAX_EVENT_TIME, |ms| wall_clock_ms().saturating_add_unsigned(ms));
        let mut pending = vec![(self.source, NATIVE_PORT, batch)];
        while let Some((node, port, batch)) = pending.pop() {
            if self.generators.contains(&node) {
                let earliest = &mut seen.entry(node).or_default().earliest;
                *earliest = batch.rows().filter_map(|row| row.timestamp).chain(*earliest).min();
            }

            for (nodes, instance) in &mut self.instances {
                for edge in &self.edges {
                    let enters_instance = nodes.contains(&edge.target) && !nodes.contains(&node);
                    if enters_instance && (edge.source, edge.source_port) == (node, port) {
                        instance.process(edge.target, edge.target_port, batch.as_bytes()).await?;
                        // An operator may hold records until a barrier.
                        instance.pre_barrier().await?;
                    }
                }

                let host = instance.host_mut();
                for (emitter, port, bytes) in host.output.drain(..).rev() {
                    let emitted = BatchView::parse(bytes)
                        .map_err(|error| Failure::new(FailureKind::Contract, error.to_string()))?;
                    pending.push((emitter, port, emitted));
                }
                for generator in &self.generators {
                    if let Some(watermark) = host.watermarks.remove(generator) {
                        seen.entry(*generator).or_default().watermark =
                            (watermark <= watermark_max).then_some(watermark);
                    }
                }
            }
        }
        Ok(())
    }
}
