//! One guest segment: operators of a component, run in an instance that may be dropped and replaced.

mod call;
mod capturing;
mod careful;
mod tentative;
mod windows;

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use millrace_connectors::SourceReader;
use millrace_graph::{Format, StreamEdge};
use millrace_protocol::{ComponentRef, OperatorCounter, SplitId, TaskCode};
use millrace_sandbox::{CompiledComponent, GuestError, GuestErrorKind, OpenSpec, OperatorInstance, Polled, Sandbox};
use millrace_types::{CheckpointId, EventTime, FailureKind, NodeId, Timer, TimerClock};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};
use rand::RngExt;
use rand::rngs::StdRng;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

use crate::run::failed_records::Reporter;
use crate::run::host::SegmentHost;
use crate::run::poll_size::within_output_limit;
use crate::run::shared::{TaskError, TaskShared};
use call::Call;

/// When `GuestPlan::discard` is set, the instance is discarded after one in this many calls, on average.
const DISCARD_ONE_IN: u32 = 3;

/// The settings for opening each instance of a segment.
pub(crate) struct GuestPlan {
    pub sandbox: Sandbox,
    pub component: CompiledComponent,
    /// The component's name in its bundle.
    pub component_name: String,
    pub spec: OpenSpec,
    /// The edges between the segment's operators.
    pub edges: Vec<StreamEdge>,
    /// The format of each input port, by node.
    pub formats: BTreeMap<(NodeId, u32), Format>,
    /// Whether the job takes periodic checkpoints.
    pub is_checkpointed: bool,
    /// Chooses the calls after which the instance is discarded; `None` to never discard it.
    pub discard: Option<StdRng>,
}

impl GuestPlan {
    fn nodes(&self) -> Vec<NodeId> {
        self.spec.operators.iter().map(|operator| operator.node).collect()
    }

    /// Returns a node and all that come after it in the segment, in topological order.
    fn downstream_from(&self, node: NodeId) -> Vec<NodeId> {
        let mut found = vec![node];
        for later in self.nodes() {
            if self.edges.iter().any(|edge| edge.target == later && found.contains(&edge.source)) {
                found.push(later);
            }
        }
        found
    }

    /// Returns whether the component is built on `sdk/core`, as those of all SDKs but Rust's are.
    fn has_core(&self) -> bool {
        self.component.info().imports.iter().any(|name| name.starts_with("millrace:app/files@"))
    }
}

/// The reader whose last poll has returned a batch, if the batch comes straight from one.
pub(crate) type Source<'a> = Option<&'a mut Box<dyn SourceReader>>;

/// A guest segment at run time.
pub(crate) struct GuestSegment {
    plan: GuestPlan,
    /// `None` only while the instance is being replaced.
    instance: Option<OperatorInstance<SegmentHost>>,
    /// The operators of the instance: all, except during a careful call. Empty once that has undone a call.
    opened: Vec<NodeId>,
    /// When user code last failed; `None` unless calls are made carefully.
    careful_since: Option<Instant>,
    reporter: Reporter,
    /// CPU time of the instance at the last count.
    cpu_counted: Duration,
    shared: Arc<TaskShared>,
}

impl GuestSegment {
    pub(crate) async fn open(
        plan: GuestPlan,
        host: SegmentHost,
        reporter: Reporter,
        shared: Arc<TaskShared>,
    ) -> Result<Self, TaskError> {
        let careful_since = reporter.settings.begins_carefully().then(Instant::now);
        let mut segment = Self {
            opened: plan.nodes(),
            plan,
            careful_since,
            reporter,
            instance: None,
            cpu_counted: Duration::ZERO,
            shared,
        };
        segment.instantiate(Box::new(host)).await?;
        Ok(segment)
    }

    async fn instantiate(&mut self, host: Box<SegmentHost>) -> Result<(), TaskError> {
        let began = Instant::now();
        let mut spec = self.plan.spec.clone();
        spec.operators.retain(|operator| self.opened.contains(&operator.node));
        let opening = self.plan.sandbox.open(&self.plan.component, spec, host);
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

    /// Like [`Self::failed`], and also returns whether user code has failed, as opposed to the host or the SDK.
    fn failed_in(&self, error: GuestError) -> (TaskError, bool) {
        use GuestErrorKind::{Blocked, Deadline, Memory, OutputLimit, Panic, Returned, Stack, Trap};
        let is_own = matches!(error.kind, Trap | Panic | Returned | Stack | Deadline | Blocked | Memory | OutputLimit);
        let error = self.failed(error);
        // The host ends a call that reports an undecodable row.
        let is_rejection = matches!(&error, TaskError::Failed(failure) if failure.kind == FailureKind::GuestError);
        (error, is_own || is_rejection)
    }

    /// Notes that a snapshot covers all calls so far.
    pub(crate) fn passed(&mut self, barrier: CheckpointId) {
        self.reporter.last_barrier = barrier;
    }

    /// Ceases to be careful if failures have stopped. Call it when a restart would not undo all that was done since.
    pub(crate) fn relax(&mut self) {
        let Some(quiet) = self.reporter.settings.careful_ms.map(Duration::from_millis) else { return };
        self.careful_since.take_if(|since| since.elapsed() >= quiet);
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

    /// Makes a call in which user code may run. Returns the result of a poll.
    async fn call(&mut self, node: NodeId, call: Call, source: Source<'_>) -> Result<Option<Polled>, TaskError> {
        let polled = if self.careful_since.is_some() {
            Box::pin(self.call_carefully(node, call, source)).await?
        } else {
            let result = call.make(self.instance(), node).await;
            self.count(Some(node));
            self.note_watermark(node, &call);
            result.map_err(|error| {
                let (error, is_in_user_code) = self.failed_in(error);
                self.shared.suspects_record.store(is_in_user_code, Ordering::Relaxed);
                error
            })?
        };
        self.discard_at_random().await.map(|()| polled)
    }

    /// Lets the next instance start with the watermark of a call.
    fn note_watermark(&mut self, node: NodeId, call: &Call) {
        if let Call::Watermark(timestamp) = call
            && let Some(operator) = self.plan.spec.operators.iter_mut().find(|operator| operator.node == node)
        {
            operator.watermark = *timestamp;
        }
    }

    async fn discard_at_random(&mut self) -> Result<(), TaskError> {
        if self.plan.discard.as_mut().is_some_and(|rng| rng.random_ratio(1, DISCARD_ONE_IN)) {
            Box::pin(self.replace_instance()).await?;
        }
        Ok(())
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
        self.count(Some(node));
        result.map_err(|error| self.failed(error))?;
        self.discard_at_random().await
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
        let mut turns = self.host().outlet.turns();
        turns.retain(|(node, ..)| self.opened.contains(node));
        for (node, split, watermark) in turns {
            let result = self.instance().turn(node, split.0, watermark).await;
            result.map_err(|error| self.failed(error))?;
        }
        Ok(())
    }

    pub(crate) async fn process(
        &mut self,
        node: NodeId,
        port: u32,
        batch: &BatchView,
        source: Source<'_>,
    ) -> Result<(), TaskError> {
        self.call(node, Call::Process { port, batch: batch.clone() }, source).await.map(drop)
    }

    pub(crate) async fn poll(
        &mut self,
        node: NodeId,
        split: &Bytes,
        offset: &Bytes,
        max_bytes: u32,
    ) -> Result<Polled, TaskError> {
        let max_bytes = within_output_limit(max_bytes, self.plan.spec.limits.output_bytes_per_call_max);
        let polled =
            self.call(node, Call::Poll { split: split.clone(), offset: offset.clone(), max_bytes }, None).await?;
        Ok(polled.unwrap_or_else(|| unreachable!("a poll is never skipped")))
    }

    pub(crate) async fn watermark(&mut self, node: NodeId, timestamp: i64) -> Result<(), TaskError> {
        self.call(node, Call::Watermark(timestamp), None).await.map(drop)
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
        self.call(node, Call::Timers { clock, watermark, due: batch.finish_view() }, None).await.map(drop)
    }

    pub(crate) async fn finish(&mut self, node: NodeId) -> Result<(), TaskError> {
        self.call(node, Call::Finish, None).await?;
        self.host().state.lock().close_timers(node);
        Ok(())
    }
}
