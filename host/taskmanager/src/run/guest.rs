//! One guest segment: operators of a component, run in an instance that may be dropped and replaced.

use bytes::Bytes;
use millrace_protocol::{ComponentRef, OperatorCounter, SplitId, TaskCode};
use millrace_sandbox::{CompiledComponent, GuestError, OpenSpec, OperatorInstance, Polled, Sandbox};
use millrace_types::{EventTime, NodeId, Timer, TimerClock};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};
use rand::RngExt;
use rand::rngs::StdRng;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

use crate::run::host::SegmentHost;
use crate::run::poll_size::within_output_limit;
use crate::run::shared::{TaskError, TaskShared};

/// When `GuestPlan::discard` is set, the instance is discarded after one in this many calls, on average.
const DISCARD_ONE_IN: u32 = 3;

/// The settings for opening each instance of a segment.
pub(crate) struct GuestPlan {
    pub sandbox: Sandbox,
    pub component: CompiledComponent,
    pub spec: OpenSpec,
    /// Chooses the calls after which the instance is discarded; `None` to never discard it.
    pub discard: Option<StdRng>,
}

/// A guest segment at run time.
pub(crate) struct GuestSegment {
    plan: GuestPlan,
    /// `None` only while the instance is being replaced.
    instance: Option<OperatorInstance<SegmentHost>>,
    /// CPU time of the instance at the last count.
    cpu_counted: Duration,
    shared: Arc<TaskShared>,
}

impl GuestSegment {
    pub(crate) async fn open(plan: GuestPlan, host: SegmentHost, shared: Arc<TaskShared>) -> Result<Self, TaskError> {
        let mut segment = Self { plan, instance: None, cpu_counted: Duration::ZERO, shared };
        segment.instantiate(Box::new(host)).await?;
        Ok(segment)
    }

    async fn instantiate(&mut self, host: Box<SegmentHost>) -> Result<(), TaskError> {
        let began = Instant::now();
        let opening = self.plan.sandbox.open(&self.plan.component, self.plan.spec.clone(), host);
        let instance = Box::pin(opening).await.map_err(|error| self.failed(error))?;
        let states = instance.states().to_vec();
        self.instance = Some(instance);
        self.cpu_counted = Duration::ZERO;
        let ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        if let Some(operator) = self.first().and_then(|first| self.shared.metrics.operator(first)) {
            operator.add(OperatorCounter::InstantiateMs, ms);
        }
        self.count(None);
        self.host().bind_states(&states).await.map_err(TaskError::Failed)
    }

    /// Returns the host side of the segment, which outlives its instances.
    pub(crate) fn host(&mut self) -> &mut SegmentHost {
        self.instance().host_mut()
    }

    fn instance(&mut self) -> &mut OperatorInstance<SegmentHost> {
        let Some(instance) = &mut self.instance else {
            unreachable!("a task ends if no instance takes another's place")
        };
        instance
    }

    /// Ends the instance and returns its host side. The caller has to open another instance.
    fn take_host(&mut self) -> Box<SegmentHost> {
        let Some(instance) = self.instance.take() else {
            unreachable!("a task ends if no instance takes another's place")
        };
        instance.into_host()
    }

    fn failed(&self, error: GuestError) -> TaskError {
        self.shared.guest_failed(error.into())
    }

    /// Returns the first operator. The metrics charge it with the costs of the whole instance.
    fn first(&self) -> Option<NodeId> {
        self.plan.spec.operators.iter().map(|operator| operator.node).min()
    }

    /// Counts a call for a node. A call for all nodes is attributed to the first.
    fn count(&mut self, node: Option<NodeId>) {
        let (Some(instance), Some(first)) = (&self.instance, self.first()) else { return };
        let cpu = instance.cpu_time();
        let more = u64::try_from(cpu.saturating_sub(self.cpu_counted).as_nanos()).unwrap_or(u64::MAX);
        self.cpu_counted = cpu;
        if let Some(operator) = self.shared.metrics.operator(node.unwrap_or(first)) {
            operator.add(OperatorCounter::CpuNs, more);
            operator.add(OperatorCounter::Calls, 1);
        }
        if let Some(operator) = self.shared.metrics.operator(first) {
            operator.memory(instance.memory_bytes());
        }
    }

    /// Finishes every call: converts its error, and may replace the instance.
    async fn ended<T>(&mut self, node: NodeId, result: Result<T, GuestError>) -> Result<T, TaskError> {
        self.count(Some(node));
        let value = result.map_err(|error| self.failed(error))?;
        if self.plan.discard.as_mut().is_some_and(|rng| rng.random_ratio(1, DISCARD_ONE_IN)) {
            Box::pin(self.replace_instance()).await?;
        }
        Ok(value)
    }

    /// Announces a flush, so that the operators can emit buffered output first.
    pub(crate) async fn pre_barrier(&mut self) -> Result<(), TaskError> {
        let result = self.instance().pre_barrier().await;
        self.count(None);
        result.map_err(|error| self.failed(error))
    }

    /// Makes the operators hand over all changed state.
    pub(crate) async fn flush(&mut self) -> Result<(), TaskError> {
        let result = self.instance().flush().await;
        self.count(None);
        result.map_err(|error| self.failed(error))
    }

    /// Flushes the instance, discards it and opens another one.
    async fn replace_instance(&mut self) -> Result<(), TaskError> {
        self.pre_barrier().await?;
        self.flush().await?;
        let host = self.take_host();
        self.replace(host).await
    }

    /// Tells a node that its records now come from another split.
    pub(crate) async fn turn(&mut self, node: NodeId, split: SplitId, watermark: EventTime) -> Result<(), TaskError> {
        self.host().outlet.turn(node, split, watermark);
        let result = self.instance().turn(node, split.0, watermark).await;
        self.ended(node, result).await
    }

    /// Replaces the instance with one that runs new code. The old instance must have flushed.
    pub(crate) async fn run_code(
        &mut self,
        code: &TaskCode,
        described: &ComponentRef,
        component: CompiledComponent,
    ) -> Result<(), TaskError> {
        let spec = &mut self.plan.spec;
        spec.args.clone_from(&code.args);
        spec.default_parallelism = code.default_parallelism;
        spec.graph_digest = described.has_builder.then_some(code.graph_digest);
        spec.limits = described.limits.clone();
        for operator in &mut spec.operators {
            let found = code.vertex.nodes.iter().find(|(node, _)| *node == operator.node);
            if let Some((_, node)) = found
                && let Some(code) = node.kind.guest_code()
            {
                operator.name.clone_from(&node.name);
                operator.code = code.clone();
            }
        }
        self.plan.component = component;
        let names = self.plan.spec.operators.iter().map(|operator| (operator.node, operator.name.clone())).collect();
        self.host().rename(&names);
        let host = self.take_host();
        self.replace(host).await
    }

    /// Opens an instance that continues where the last one stopped.
    async fn replace(&mut self, host: Box<SegmentHost>) -> Result<(), TaskError> {
        self.instantiate(host).await?;
        for (node, split, watermark) in self.host().outlet.turns() {
            let result = self.instance().turn(node, split.0, watermark).await;
            result.map_err(|error| self.failed(error))?;
        }
        Ok(())
    }

    pub(crate) async fn process(&mut self, node: NodeId, port: u32, batch: &BatchView) -> Result<(), TaskError> {
        let result = self.instance().process(node, port, batch.as_bytes()).await;
        self.ended(node, result).await
    }

    pub(crate) async fn poll(
        &mut self,
        node: NodeId,
        split: &Bytes,
        offset: &Bytes,
        max_bytes: u32,
    ) -> Result<Polled, TaskError> {
        let max_bytes = within_output_limit(max_bytes, self.plan.spec.limits.output_bytes_per_call_max);
        let result = self.instance().poll(node, split, offset, max_bytes).await;
        self.ended(node, result).await
    }

    pub(crate) async fn watermark(&mut self, node: NodeId, timestamp: i64) -> Result<(), TaskError> {
        let result = self.instance().watermark(node, timestamp).await;
        // The next instance starts with this watermark.
        if let Some(operator) = self.plan.spec.operators.iter_mut().find(|operator| operator.node == node) {
            operator.watermark = timestamp;
        }
        self.ended(node, result).await
    }

    /// Fires timers of a node, whose watermark is now `watermark`. A call without timers asks the node for its periodic
    /// watermark.
    pub(crate) async fn timers(
        &mut self,
        node: NodeId,
        clock: TimerClock,
        watermark: EventTime,
        due: &[Timer],
    ) -> Result<(), TaskError> {
        let mut batch = BatchBuilder::new(BatchFlags { timestamped: true, keyed: true });
        for timer in due {
            batch.push(Some(timer.timestamp()), Some(timer.key()), timer.namespace());
        }
        let batch = batch.finish();
        let result = self.instance().timers(node, clock, watermark, &batch).await;
        self.ended(node, result).await
    }

    pub(crate) async fn finish(&mut self, node: NodeId) -> Result<(), TaskError> {
        let result = self.instance().finish(node).await;
        self.ended(node, result).await?;
        self.host().state.lock().close_timers(node);
        Ok(())
    }
}
