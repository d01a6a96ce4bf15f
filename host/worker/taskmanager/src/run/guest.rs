//! One guest segment: operators of a component, run in an instance that may be dropped and replaced.

mod batch_size;
mod batching;
mod blame;
mod call;
mod capturing;
mod careful;
mod examples;
mod handover;
mod program_start;
mod resting;
mod retrying;
mod tentative;
mod verdict;
mod watermarks;
mod windows;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use batching::Batching;
pub(crate) use batching::Demand;
use bytes::Bytes;
use call::{Call, InputKind, Outcome, part_of};
use examples::Examples;
use millrace_connector_api::SourceReader;
use millrace_graph::{Format, StreamEdge};
use millrace_protocol::{ComponentRef, OperatorCounter, SplitId, TaskCode, TaskCounter};
use millrace_sandbox::{
    CallCost, Care, CompiledComponent, GuestError, GuestErrorKind, OpenSpec, OperatorInstance, OperatorSpec, Polled,
    Role, Sandbox, StateDescriptor, StoredStateName,
};
use millrace_state::TimerKey;
use millrace_storage::state_writer;
use millrace_types::{CheckpointId, EventTime, FailureKind, NodeId, Timer, TimerClock};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};
use rand::rngs::StdRng;
use resting::Body;
use tokio::time::Instant;

use crate::open_instances::{OpenInstance, OpenInstances};
use crate::run::failed_records::Reporter;
use crate::run::host::SegmentHost;
use crate::run::poll_size::within_output_limit;
use crate::run::shared::{TaskError, TaskShared};
use crate::run::state::Effort;
use crate::run::state_check::StoredSegment;
use crate::run::stored_watermarks::RestoredWatermarks;

/// The name of the operator to which the windows of `sdk/core` hand their contents. Users cannot rename it.
const WINDOW_FUNCTION: &str = "Window Function";

/// The settings for opening each instance of a segment.
pub(crate) struct GuestPlan {
    pub sandbox: Sandbox,
    pub open_instances: Arc<OpenInstances>,
    pub component: CompiledComponent,
    /// Identifies this code in the snapshots that it writes.
    pub state_writer: String,
    /// The component's name in its bundle.
    pub component_name: String,
    pub spec: OpenSpec,
    /// The edges between the segment's operators.
    pub edges: Vec<StreamEdge>,
    /// The format of each input port, by node.
    pub formats: BTreeMap<(NodeId, u32), Format>,
    /// The operator that gets the contents of each window, where that is an operator of its own.
    pub window_functions: BTreeMap<NodeId, NodeId>,
    pub restored_watermarks: BTreeMap<NodeId, RestoredWatermarks>,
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
        self.component.reads_stored_state() || self.has_opaque_core()
    }

    /// Returns whether the component's `sdk/core` is from before `sdk/wit/diagnostics`. The host cannot see into its
    /// windows, so a failure in one is never blamed on a record.
    fn has_opaque_core(&self) -> bool {
        !self.component.explains_failures()
            && self.component.info().imports.iter().any(|name| name.starts_with("millrace:app/files@"))
    }

    pub(crate) fn is_program(&self) -> bool {
        self.component.program().is_some()
    }

    pub(crate) fn deadline(&self) -> Duration {
        Duration::from_millis(self.spec.limits.call_deadline_ms)
    }

    fn operator(&self, node: NodeId) -> &OperatorSpec {
        let found = self.spec.operators.iter().find(|operator| operator.node == node);
        found.unwrap_or_else(|| unreachable!("a segment is called only for its own operators"))
    }

    fn stored_name(&self, state: &StateDescriptor) -> StoredStateName {
        let uid = self.operator(state.node).uid.clone();
        StoredStateName { uid, name: state.name.clone(), fingerprint: state.fingerprint.clone() }
    }

    /// Returns a node, and its function if it is a window. A row between the two is a whole window, which must not be
    /// skipped like a record.
    fn with_window_function(&self, node: NodeId) -> Vec<NodeId> {
        [node].into_iter().chain(self.window_functions.get(&node).copied()).collect()
    }

    /// Returns the operator in the segment that gets a node's main output, if there is exactly one.
    fn only_reader_of(&self, node: NodeId) -> Option<NodeId> {
        let mut edges = self.edges.iter().filter(|edge| edge.source == node && edge.source_port == 0);
        let first = edges.next()?;
        edges.next().is_none().then_some(first.target)
    }
}

/// The reader whose last poll has returned a batch, if the batch comes straight from one.
pub(crate) type Source<'a> = Option<&'a mut Box<dyn SourceReader>>;

/// Where the records of a call are in the batch that the chain has passed.
#[derive(Default)]
struct Position<'a> {
    whole: Option<&'a BatchView>,
    first_row: usize,
    source: Source<'a>,
}

impl Position<'_> {
    /// Returns where the source has read the call's first record.
    fn origin(&mut self) -> Option<String> {
        self.source.as_mut()?.origin(self.first_row as u32)
    }
}

/// A guest segment at run time.
pub(crate) struct GuestSegment {
    plan: GuestPlan,
    /// `None` only while the instance is being replaced.
    body: Option<Body>,
    /// Set while the instance is open and may be asked to rest.
    may_rest: Option<Arc<OpenInstance>>,
    has_rested: bool,
    /// The operators of the instance: all, except during a careful call. Empty once that has undone a call.
    opened: Vec<NodeId>,
    /// The operators on which the search last tried a single record. Its experiments run the same ones.
    isolated: Vec<NodeId>,
    /// When user code last failed; `None` unless calls are made carefully.
    careful_since: Option<Instant>,
    batching: Batching,
    /// The cost of the last call in which user code ran.
    last_cost: CallCost,
    /// The size of all such calls since the host last had all state.
    unflushed_items: usize,
    reporter: Reporter,
    examples: Examples,
    /// The input ports of operators with state of other code that have had no records since.
    unchecked_keys: BTreeSet<(NodeId, u32)>,
    /// Whether its input is the records in flight of a checkpoint, whose keys the earlier code has made.
    pub is_replaying: bool,
    /// The watermarks that a snapshot stores.
    kept_watermarks: BTreeMap<NodeId, EventTime>,
    has_warned_of_future: bool,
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
            isolated: Vec::new(),
            plan,
            careful_since,
            batching: Batching::default(),
            last_cost: CallCost::default(),
            unflushed_items: 0,
            reporter,
            examples: Examples::default(),
            unchecked_keys: BTreeSet::new(),
            is_replaying: false,
            kept_watermarks: BTreeMap::new(),
            has_warned_of_future: false,
            body: None,
            may_rest: None,
            has_rested: false,
            cpu_counted: Duration::ZERO,
            shared,
        };
        segment.open_in_turn(Box::new(host), None).await?;
        Box::pin(segment.check_program_starts()).await?;
        Box::pin(segment.find_windows()).await?;
        Ok(segment)
    }

    async fn find_windows(&mut self) -> Result<(), TaskError> {
        self.plan.window_functions.clear();
        for StreamEdge { source, source_port, target, .. } in self.plan.edges.clone() {
            let uid = self.plan.operator(source).uid.clone();
            let is_window = match self.instance().stored_state() {
                Some(mut stored) => {
                    let role = stored.role_of(&uid).await.map_err(|error| self.failed(error))?;
                    matches!(role, Role::Window | Role::FoldingWindow) && source_port == 0
                }
                None => self.plan.has_opaque_core() && self.plan.operator(target).name == WINDOW_FUNCTION,
            };
            self.plan.window_functions.extend(is_window.then_some((source, target)));
        }
        Ok(())
    }

    async fn set_care(&mut self) -> Result<(), TaskError> {
        let care = match (self.host().frozen_ms, self.careful_since, self.reporter.settings.skips) {
            (Some(_), ..) => Care::Searching,
            (None, Some(_), _) => Care::Careful,
            (None, None, true) => Care::Skipping,
            (None, None, false) => Care::None,
        };
        self.instance().set_care(care).await.map_err(|error| self.failed(error))
    }

    /// Returns the row at which a failed call has stopped since it cannot decode it, and the reason.
    pub(crate) fn stopped_at(&mut self) -> Option<(u32, String)> {
        if self.body.is_some() { self.host().rejected.stopped_at.take() } else { None }
    }

    /// Returns what new code has to read before it may take over. The host then has all state.
    pub(crate) async fn stored(&mut self) -> Result<StoredSegment, TaskError> {
        self.pre_barrier().await?;
        self.flush().await?;
        let folding = Box::pin(self.fold_waiting_records()).await?;
        let inputs = self.examples.keyed().collect();
        Ok(StoredSegment { state: self.host().state.clone(), inputs, folding })
    }

    /// Returns whether the fingerprints of its states say nothing of their types.
    pub(crate) fn has_untyped_state(&mut self) -> bool {
        self.plan.has_core() && !self.host().declared.is_empty()
    }

    async fn instantiate(&mut self, host: Box<SegmentHost>) -> Result<(), TaskError> {
        let began = Instant::now();
        let mut spec = self.plan.spec.clone();
        spec.operators.retain(|operator| self.opened.contains(&operator.node));
        let opening = self.plan.sandbox.open(&self.plan.component, spec, host);
        let instance = Box::pin(opening).await.map_err(|error| self.failed(error))?;
        let states = instance.states().to_vec();
        self.body = Some(Body::Open(Box::new(instance)));
        self.cpu_counted = Duration::ZERO;
        self.unflushed_items = 0;
        let ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        if let Some(operator) = self.first().and_then(|first| self.shared.metrics.operator(first)) {
            operator.add(OperatorCounter::InstantiateMs, ms);
        }
        self.count(None);
        self.host().bind_states(&states).await?;
        self.track_watermarks();
        Ok(())
    }

    pub(crate) fn plan(&self) -> &GuestPlan {
        &self.plan
    }

    /// Returns the host side of the segment, which outlives its instances.
    pub(crate) fn host(&mut self) -> &mut SegmentHost {
        match &mut self.body {
            Some(Body::Open(instance)) => instance.host_mut(),
            Some(Body::Resting { host, .. }) => host,
            None => unreachable!("a task ends if no instance takes another's place"),
        }
    }

    fn instance(&mut self) -> &mut OperatorInstance<SegmentHost> {
        let Some(Body::Open(instance)) = &mut self.body else { unreachable!("a segment is woken before it is called") };
        instance
    }

    /// Ends the instance and returns its host side. The caller has to give the segment another body.
    fn take_host(&mut self) -> Box<SegmentHost> {
        match self.body.take() {
            Some(Body::Open(instance)) => instance.into_host(),
            Some(Body::Resting { host, .. }) => host,
            None => unreachable!("a task ends if no instance takes another's place"),
        }
    }

    fn failed(&self, error: GuestError) -> TaskError {
        self.shared.guest_failed(error.into())
    }

    /// Like [`Self::failed`], and also returns whether user code has failed, as opposed to the host or the SDK.
    fn failed_in(&self, error: GuestError) -> (TaskError, bool) {
        use GuestErrorKind::{Blocked, Deadline, Memory, OutputLimit, Panic, Returned, Stack, Trap};
        let is_own = matches!(error.kind, Trap | Panic | Returned | Stack | Deadline | Blocked | Memory | OutputLimit);
        let has_seen_records = error.kind != GuestErrorKind::Startup;
        let error = self.failed(error);
        // The host ends a call that reports an undecodable row.
        let is_rejection = matches!(&error, TaskError::Failed(failure) if failure.kind == FailureKind::GuestError);
        (error, is_own || (is_rejection && has_seen_records))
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
        let (Some(Body::Open(instance)), Some(first)) = (&self.body, self.first()) else { return };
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

    /// Makes a call without records.
    async fn call(&mut self, node: NodeId, call: Call) -> Result<Outcome, TaskError> {
        self.call_at(node, call, Position::default()).await
    }

    /// Makes a call in which user code may run, and adjusts the size of later calls.
    async fn call_at(&mut self, node: NodeId, call: Call, position: Position<'_>) -> Result<Outcome, TaskError> {
        self.wake().await?;
        let began = Instant::now();
        let outcome = if self.careful_since.is_some() {
            Box::pin(self.call_carefully(node, call.clone(), position)).await?
        } else {
            self.call_normally(node, &call).await?
        };

        match (&outcome, call.input()) {
            (Outcome::Done(_), _) => self.note_batch(node, &call),
            (Outcome::Searched(_), Some((kind, size))) => self.input(node, kind).size.searched(size),
            (Outcome::Undone(failure), Some((_, 2..))) => self.note_failed_batch(node, &call, failure, began.elapsed()),
            _ => {}
        }

        // A generator remembers its highest watermark, and would repeat the ignored one for ever.
        if std::mem::take(&mut self.host().has_ignored_watermark) {
            Box::pin(self.replace_instance()).await?;
        }
        self.note_use();
        self.discard_at_random().await.map(|()| outcome)
    }

    /// Keeps a call's record as an example, and lets the next instance start with its watermark.
    fn note_success(&mut self, node: NodeId, call: &Call) {
        if self.reporter.settings.skips || self.careful_since.is_some() || self.plan.has_core() {
            self.examples.note(node, call);
        }
        if let Call::Process { port, batch } = call
            && !batch.flags().keyed
            && self.plan.formats.get(&(node, *port)) != Some(&Format::Internal)
        {
            self.shared.metrics.recent_input.remember(node, *port, batch);
        }
        if let Call::Watermark(timestamp) = call
            && let Some(operator) = self.plan.spec.operators.iter_mut().find(|operator| operator.node == node)
        {
            operator.watermark = *timestamp;
        }
    }

    /// Announces a flush, so that the operators can emit buffered output first.
    pub(crate) async fn pre_barrier(&mut self) -> Result<(), TaskError> {
        if self.is_resting() {
            return Ok(());
        }

        let result = self.instance().pre_barrier().await;
        self.count(None);
        result.map_err(|error| {
            // The bridge encodes cached states here, so an earlier record may be the cause.
            let (error, is_in_user_code) = self.failed_in(error);
            let suspects_record = is_in_user_code && self.careful_since.is_none();
            self.shared.suspects_record.store(suspects_record, Ordering::Relaxed);
            error
        })
    }

    /// Makes the operators hand over all changed state.
    pub(crate) async fn flush(&mut self) -> Result<(), TaskError> {
        if self.is_resting() {
            return Ok(());
        }

        let result = self.instance().flush().await;
        self.unflushed_items = 0;
        self.count(None);
        result.map_err(|error| self.failed(error))
    }

    /// Flushes the instance, discards it and opens another one.
    async fn replace_instance(&mut self) -> Result<(), TaskError> {
        self.pre_barrier().await?;
        self.flush().await?;
        self.reopen().await
    }

    /// Tells a node that its records now come from another split.
    pub(crate) async fn turn(&mut self, node: NodeId, split: SplitId, watermark: EventTime) -> Result<(), TaskError> {
        self.host().outlet.turn(node, split, watermark);
        // A reader turns from split to split even while they are idle. The next instance is told the last turn.
        if self.is_resting() {
            return Ok(());
        }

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
        checks_keys: bool,
    ) -> Result<(), TaskError> {
        let writer = state_writer(component.digest(), &code.args, &component.builder_variables(&code.env.variables));
        let is_other_code = writer != self.plan.state_writer;
        self.plan.state_writer = writer;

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
        self.reopen().await?;
        self.offer_to_rest();
        Box::pin(self.check_program_starts()).await?;
        self.examples = Examples::default();
        self.batching = Batching::default();
        if is_other_code && self.plan.component.reads_stored_state() {
            Box::pin(self.read_samples()).await?;
        }
        if !checks_keys {
            self.unchecked_keys.clear();
        } else if is_other_code {
            self.expect_same_keys();
        }
        self.find_windows().await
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

    /// Processes the rows of a batch from `first_row` on, as many as one call may have. Returns the next row to pass.
    pub(crate) async fn process(
        &mut self,
        node: NodeId,
        port: u32,
        batch: &BatchView,
        first_row: usize,
        source: Source<'_>,
    ) -> Result<usize, TaskError> {
        if !self.is_replaying && self.unchecked_keys.remove(&(node, port)) && batch.flags().keyed {
            Box::pin(self.check_keys(node, batch)).await?;
        }

        let limit = self.input(node, InputKind::Records { port }).size.limit();
        let end = batch.len().min(first_row.saturating_add(limit));
        let call = Call::Process { port, batch: part_of(batch, first_row..end) };
        let outcome = self.call_at(node, call, Position { whole: Some(batch), first_row, source }).await?;

        if end < batch.len() {
            self.shared.take_turns().await;
        }
        Ok(if matches!(outcome, Outcome::Undone(_)) { first_row } else { end })
    }

    pub(crate) async fn poll(
        &mut self,
        node: NodeId,
        split: &Bytes,
        offset: &Bytes,
        max_bytes: u32,
    ) -> Result<Polled, TaskError> {
        let max_bytes = within_output_limit(max_bytes, self.plan.spec.limits.output_bytes_per_call_max);
        loop {
            let max_bytes = self.input(node, InputKind::Polls).size.limit().min(max_bytes as usize) as u32;
            let call = Call::Poll { split: split.clone(), offset: offset.clone(), max_bytes };
            if let Outcome::Done(polled) | Outcome::Searched(polled) = self.call(node, call).await? {
                return Ok(polled.unwrap_or_else(|| unreachable!("a poll is never skipped")));
            }
        }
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
        let watermark = watermark.max(self.current_watermark(node));
        let call = Call::Timers { clock, watermark, due: batch.finish_view() };

        // A flush moves the timers that the guest holds into the queue, and those may have to fire before these.
        if clock == TimerClock::EventTime && !self.plan.is_program() && self.needs_flush_before(node, &call) {
            self.requeue_timers(node, due).await?;
            return Box::pin(self.flush_changes()).await;
        }

        if matches!(self.call(node, call).await?, Outcome::Undone(_)) {
            // One part may delete the timers of the next, so they all go back into the queue.
            return self.requeue_timers(node, due).await;
        }
        self.shared.metrics.add(TaskCounter::FiredTimers, due.len() as u64);
        Ok(())
    }

    async fn requeue_timers(&mut self, node: NodeId, due: &[Timer]) -> Result<(), TaskError> {
        let due = due.to_vec();
        let restoring = self.host().state.call(Effort::Much, move |state| {
            due.iter().try_for_each(|timer| state.change_timer(node, TimerKey::of(timer), true))
        });
        Ok(restoring.await?)
    }

    pub(crate) async fn finish(&mut self, node: NodeId) -> Result<(), TaskError> {
        self.call(node, Call::Finish).await.map(drop)
    }
}
