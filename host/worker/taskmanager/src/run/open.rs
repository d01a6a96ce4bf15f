//! Turns a deployment into a chain that is ready to run.

mod guests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use millrace_connector_api::{
    AccessPolicy, AsyncRequests, RestoredSink, SinkContext, SourceContext, SourceReader, SplitOrder, TaskLog,
};
use millrace_connector_registry::{JobComponents, operator, sink_with_code, source_with_code};
use millrace_graph::{Format, NativeConnector, NodeKind, Segment as SegmentPlan, StreamNode};
use millrace_network::{ChannelSender, DataPlane, EdgeOptions, Exchange, OutputEdgeWriter};
use millrace_protocol::{
    DataCounter, OperatorCounter, OutputChannel, OutputEdge, Rerouting, TableStatus, TaskDeployment, ToJobManager,
};
use millrace_sandbox::Sandbox;
use millrace_state::{DiskOptions, StateLimits};
use millrace_storage::{LocalCopies, StorageAccess};
use millrace_task_core::TimerLimits;
use millrace_types::{CrashPoints, Failure, FailureKind, NodeId, TaskManagerId};
use millrace_wire::BatchBuilder;
use rand::SeedableRng;
use rand::rngs::StdRng;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use crate::allowance::Allowances;
use crate::components::{Components, Held};
use crate::log::Level;
use crate::open_instances::OpenInstances;
use crate::run::asynchronous::{AsyncSegment, restored_rows};
use crate::run::chain::Chain;
use crate::run::collect::CollectLink;
use crate::run::disk::{CacheSpace, TaskDisk};
use crate::run::failed_records::Reporter;
use crate::run::outlet::{ChainTarget, OpenEdge, Outlet, Reader, Route};
use crate::run::preview::{NoLog, Previewer};
use crate::run::restore;
use crate::run::segment::{NativeSink, NativeSource, OutputReporter, Segment, SourceProgress};
use crate::run::shared::{TaskError, TaskShared};
use crate::run::slow_start::SlowStart;
use crate::run::stop::Stop;
use crate::run::uploads::{Chains, TaskCopies};

/// Resources that all tasks of a TaskManager share.
pub(crate) struct TaskEnvironment {
    pub id: TaskManagerId,
    pub sandbox: Sandbox,
    pub open_instances: Arc<OpenInstances>,
    pub components: Components,
    pub exchange: Exchange,
    /// Connections to other TaskManagers; `None` if this TaskManager has no data plane.
    pub data: Option<DataPlane>,
    /// Files and hosts that connectors may access.
    pub policy: AccessPolicy,
    pub allowances: Allowances,
    /// Opens the folders of checkpoints and savepoints.
    pub checkpoint_storage: StorageAccess,
    pub outbound: mpsc::Sender<ToJobManager>,
    pub disk: DiskOptions,
    /// Size of each task's cache of state that is in S3, in bytes.
    pub cache_space: Arc<CacheSpace>,
    pub state_limits: StateLimits,
    pub timer_limits: TimerLimits,
    /// Copies of state on this machine's disk, if enabled.
    pub local_state: Option<LocalCopies>,
    pub crash_points: CrashPoints,
}

/// Opens the operators of one task.
pub(crate) struct Opener<'a> {
    pub environment: &'a TaskEnvironment,
    pub task: &'a TaskDeployment,
    pub shared: &'a Arc<TaskShared>,
    /// The components that the task holds, by name.
    pub components: BTreeMap<String, (Held, millrace_sandbox::CompiledComponent)>,
    pub copies: TaskCopies,
    pub disk: &'a Arc<TaskDisk>,
    /// Number of acknowledged rows of each sink.
    pub acknowledged: &'a BTreeMap<NodeId, watch::Receiver<u64>>,
}

/// Lets a connector write to its task's log.
struct ConnectorLog {
    shared: Arc<TaskShared>,
    node: NodeId,
    name: String,
}

impl TaskLog for ConnectorLog {
    fn line(&self, text: &str) {
        self.shared.line(Level::Info, &self.name, text);
    }

    fn warn(&self, text: &str) {
        self.shared.line(Level::Warn, &self.name, text);
    }

    fn request_finished(&self) {
        self.shared.metrics.finished_requests.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
    }

    fn count(&self, counter: DataCounter, detail: &str, count: u64) {
        let name = counter.about(&self.shared.secrets.hide(detail));
        self.shared.metrics.add_count(self.node, &name, count);
    }

    fn table_status(&self, table: &str, mut status: Option<TableStatus>) {
        if let Some(status) = &mut status {
            status.detail = String::from(&*self.shared.secrets.hide(&status.detail));
        }
        if let Some(operator) = self.shared.metrics.operator(self.node) {
            operator.tables.set(table, status);
        }
    }

    fn gauge(&self, name: &'static str, value: i64) {
        if let Some(operator) = self.shared.metrics.operator(self.node) {
            operator.set_gauge(name, value);
        }
    }

    fn fail(&self, failure: Failure) {
        self.shared.stopper.stop(Stop::Fail(failure.in_operator(&self.name)));
    }
}

fn broken(message: impl Into<String>) -> Failure {
    Failure::new(FailureKind::Internal, message)
}

/// Returns the index of the segment that runs each operator.
pub(crate) fn places(task: &TaskDeployment) -> BTreeMap<NodeId, usize> {
    let segments = task.vertex.segments.iter().enumerate();
    segments.flat_map(|(place, segment)| segment.nodes.iter().map(move |node| (*node, place))).collect()
}

/// Returns a random number generator for one purpose of this attempt.
fn attempt_rng(task: &TaskDeployment, seed: u64, purpose: u32) -> StdRng {
    let mut bytes = [0u8; 32];
    bytes[..16].copy_from_slice(task.attempt.vertex.as_bytes());
    bytes[16..24].copy_from_slice(&seed.to_le_bytes());
    bytes[24..28].copy_from_slice(&task.attempt.subtask.to_le_bytes());
    bytes[28..].copy_from_slice(&(task.attempt.attempt.wrapping_mul(65_599) ^ purpose).to_le_bytes());
    StdRng::from_seed(bytes)
}

impl Opener<'_> {
    /// Connects the task's outputs.
    pub(crate) async fn connect_outputs(&self) -> Result<Vec<OpenEdge>, TaskError> {
        let connecting = self.task.outputs.iter().map(|output| self.connect(output));
        futures::future::try_join_all(connecting).await
    }

    async fn connect(&self, output: &OutputEdge) -> Result<OpenEdge, TaskError> {
        let exchange = &self.environment.exchange;
        let channels = self.connect_channels(&output.channels).await?;
        let options = EdgeOptions {
            partitioning: output.partitioning,
            target_parallelism: output.target_parallelism,
            target_max_parallelism: output.target_max_parallelism,
            subtask: self.task.attempt.subtask,
            buffer_timeout: Duration::from_millis(self.task.settings.buffer_timeout_ms),
            watermark_interval: Duration::from_millis(self.task.settings.wide_watermark_interval_ms),
        };
        let edge = output.channels.first().map_or(0, |channel| channel.id.edge);
        let rng = attempt_rng(self.task, 0, edge);
        let writer = OutputEdgeWriter::new(&options, channels, exchange.budget().clone(), rng);
        let mut writer = writer.map_err(|error| broken(error.to_string()))?;
        writer.start_slowly(tokio::time::Instant::now());
        let reader = Reader {
            uid: output.target_uid.clone(),
            port: output.target_port,
            rerouting: Rerouting::of(output.partitioning),
            subtasks: output.channels.iter().map(|channel| channel.id.target_subtask).collect(),
        };
        Ok(OpenEdge { source: output.source, port: output.source_port, writer, reader })
    }

    /// Returns the sending ends of channels, in order, on this and other TaskManagers.
    async fn connect_channels(&self, channels: &[OutputChannel]) -> Result<Vec<ChannelSender>, TaskError> {
        let TaskEnvironment { id: here, exchange, data, .. } = self.environment;
        let mut places: BTreeMap<_, (Vec<usize>, Vec<_>)> = BTreeMap::new();
        for (position, channel) in channels.iter().enumerate() {
            let (positions, ids) = places.entry((&channel.task_manager, &channel.data_address)).or_default();
            positions.push(position);
            ids.push(channel.id);
        }
        let connecting = places.into_iter().map(async |((peer, address), (positions, ids))| {
            let senders = match (data, address) {
                _ if peer == here => exchange.connect(&ids).await?,
                (Some(data), Some(address)) => data.connect(peer, address, &ids).await?,
                _ => return Err(TaskError::from(broken(format!("there is no route to TaskManager {peer}")))),
            };
            Ok(positions.into_iter().zip(senders))
        });
        let connected = futures::future::try_join_all(connecting).await?;
        let in_order: BTreeMap<usize, ChannelSender> = connected.into_iter().flatten().collect();
        Ok(in_order.into_values().collect())
    }

    /// Fetches and compiles the components that the task needs.
    pub(crate) async fn fetch_components(&mut self) -> Result<(), TaskError> {
        let task = self.task;
        for segment in &task.vertex.segments {
            let Some(name) = &segment.component else { continue };
            if !self.components.contains_key(name) {
                let component = task.components.get(name).ok_or_else(|| {
                    broken(format!("the deployment names the component \"{name}\" but does not describe it"))
                })?;
                let began = Instant::now();
                let was_compiled = self.environment.sandbox.compiled(&task.tenant, &component.digest).is_some();
                let compiled = self.environment.components.get(&task.tenant, component.digest).await?;
                let first = segment.nodes.iter().min();
                if let Some(operator) = first.and_then(|first| self.shared.metrics.operator(*first)) {
                    let ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
                    operator.add(OperatorCounter::CompileMs, ms);
                    operator
                        .add(if was_compiled { OperatorCounter::CacheHits } else { OperatorCounter::CacheMisses }, 1);
                }
                self.components.insert(name.clone(), compiled);
            }
        }
        Ok(())
    }

    /// Opens all segments in order, and returns the state that they were restored from. Adds each segment to the chain
    /// at once, so that it can be aborted if a later segment fails to open.
    pub(crate) async fn open_segments(&self, writers: Vec<OpenEdge>, chain: &mut Chain) -> Result<Chains, TaskError> {
        let places = places(self.task);
        let mut outlets = self.outlets(writers, &places)?;
        let mut restored = Chains::new();
        for (place, segment) in self.task.vertex.segments.iter().enumerate() {
            let outlet = outlets.remove(&place).unwrap_or_else(|| self.empty_outlet());
            chain.push(self.open_segment(segment, outlet, &mut restored).await?);
        }
        if self.task.settings.failed_records.skips {
            let reporter = Reporter::open(self.task, self.policy().leader).await?;
            chain.skip_bad_records(&self.task.vertex.nodes, &reporter, Arc::clone(self.shared));
        }
        Ok(restored)
    }

    /// Opens only the sinks that have something to commit.
    pub(crate) async fn open_sinks(&self, chain: &mut Chain) -> Result<(), TaskError> {
        for (id, node) in &self.task.vertex.nodes {
            let commits = |restore| restore::committables(restore, &node.uid);
            if let NodeKind::NativeSink(connector) = &node.kind
                && self.task.restore.as_ref().is_some_and(|restore| !commits(restore).is_empty())
            {
                let opened = self.open_sink(*id, node, connector, None).await;
                chain.push(opened.map_err(|error| Failure::from(error).in_operator(&node.name))?);
            }
        }
        Ok(())
    }

    fn empty_outlet(&self) -> Outlet {
        self.outlet(BTreeMap::new(), Vec::new())
    }

    fn outlet(&self, routes: BTreeMap<(NodeId, u32), Route>, edges: Vec<OpenEdge>) -> Outlet {
        let buffer_timeout = Duration::from_millis(self.task.settings.buffer_timeout_ms);
        Outlet::new(routes, edges, Arc::clone(self.shared)).with_buffer_timeout(buffer_timeout)
    }

    /// Returns the outlet of each segment that has outputs.
    fn outlets(
        &self,
        writers: Vec<OpenEdge>,
        places: &BTreeMap<NodeId, usize>,
    ) -> Result<BTreeMap<usize, Outlet>, Failure> {
        let place = |node: NodeId| {
            places
                .get(&node)
                .copied()
                .ok_or_else(|| broken(format!("an edge leads to node {node}, which is not in this task")))
        };
        let mut routes: BTreeMap<usize, BTreeMap<(NodeId, u32), Route>> = BTreeMap::new();
        let mut edges: BTreeMap<usize, Vec<OpenEdge>> = BTreeMap::new();
        for edge in &self.task.vertex.chained_edges {
            let from = place(edge.source)?;
            let to = place(edge.target)?;
            if from != to {
                let route = routes.entry(from).or_default().entry((edge.source, edge.source_port)).or_default();
                route.chained.push(ChainTarget { segment: to, node: edge.target, port: edge.target_port });
            }
        }
        for edge in writers {
            let from = place(edge.source)?;
            let edges = edges.entry(from).or_default();
            let route = routes.entry(from).or_default().entry((edge.source, edge.port)).or_default();
            route.edges.push(edges.len());
            edges.push(edge);
        }
        let outlets = routes.into_iter().map(|(place, routes)| {
            let edges = edges.remove(&place).unwrap_or_default();
            (place, self.outlet(routes, edges))
        });
        Ok(outlets.collect())
    }

    fn node(&self, id: NodeId) -> Result<&StreamNode, Failure> {
        let found = self.task.vertex.nodes.iter().find(|(node, _)| *node == id);
        found
            .map(|(_, node)| node)
            .ok_or_else(|| broken(format!("a segment has node {id}, which is not in the vertex")))
    }

    async fn open_segment(
        &self,
        segment: &SegmentPlan,
        outlet: Outlet,
        restored: &mut Chains,
    ) -> Result<Segment, TaskError> {
        if let Some(component) = &segment.component {
            return self.open_guest(component, segment, outlet, restored).await;
        }
        let &[id] = segment.nodes.as_slice() else {
            return Err(broken("a segment without a component must have exactly one operator").into());
        };
        let node = self.node(id)?;
        let opened = match &node.kind {
            NodeKind::NativeSource(connector) => {
                let log = Arc::new(ConnectorLog { shared: Arc::clone(self.shared), node: id, name: node.name.clone() });
                let (job, checkpointed) = (self.task.attempt.job, self.task.settings.checkpoints.periodic);
                let context = SourceContext {
                    job,
                    node: id,
                    subtask: self.task.attempt.subtask,
                    parallelism: self.task.vertex.parallelism,
                    attempt: self.task.attempt.attempt,
                    checkpointed,
                    has_at_least_once_sink: self.task.settings.has_at_least_once_sink,
                    policy: self.policy(),
                    log,
                };
                let previewer = self.previewer(connector, &context);
                let source = source_with_code(connector, &self.code()).await;
                source.and_then(|source| source.reader(context)).map(|mut reader| {
                    prepare_reader(self.task, id, &mut *reader);
                    Segment::Source(Box::new(NativeSource {
                        node: id,
                        name: node.name.clone(),
                        rows: BatchBuilder::new(reader.flags()),
                        ends_by_checkpoint: reader.wants_checkpoints() && checkpointed,
                        reader,
                        outlet,
                        progress: SourceProgress::default(),
                        bytes_read: 0,
                        polled_line_bytes: 0,
                        previewer,
                    }))
                })
            }
            NodeKind::NativeOperator(connector) => return self.open_operator(id, node, connector, outlet).await,
            NodeKind::NativeSink(connector) if let Some(sink) = connector.stored_sink() => {
                return Box::pin(self.open_table(id, node, &sink, outlet)).await;
            }
            NodeKind::NativeSink(connector) => {
                let has_stage = self.task.outputs.iter().any(|output| output.source == id);
                self.open_sink(id, node, connector, has_stage.then_some(outlet)).await
            }
            NodeKind::Source(_) | NodeKind::Operator(_) => {
                return Err(broken(format!("internal error: the Wasm operator {id} has no component")).into());
            }
        };
        opened.map_err(|error| Failure::from(error).in_operator(&node.name).into())
    }

    /// Returns the previewer of a source of files. Reading other sources twice could have effects on their servers.
    fn previewer(&self, connector: &NativeConnector, context: &SourceContext) -> Option<Previewer> {
        if self.task.settings.watermark_holds.looking_ahead.is_empty() {
            return None;
        }

        // Errors are reported when the task's own reader is created.
        let source =
            millrace_connector_registry::source(connector).ok().filter(|source| source.order() == SplitOrder::Whole)?;
        let mut reader = source.reader(SourceContext { log: Arc::new(NoLog), ..context.clone() }).ok()?;
        prepare_reader(self.task, context.node, &mut *reader);
        Some(Previewer::new(self.task, context.node, reader, Arc::clone(self.shared)))
    }

    /// Returns what the task's connectors may access.
    pub(crate) fn policy(&self) -> AccessPolicy {
        let TaskDeployment { tenant, settings, attempt, .. } = self.task;
        let mut policy =
            self.environment.policy.of_tenant(tenant, &settings.tenant, Some((attempt.job, attempt.vertex)));
        policy.secrets.used = self.shared.secrets.clone();
        policy
    }

    /// Returns the code from which connectors that run as guests are loaded.
    fn code(&self) -> JobComponents<'_> {
        let TaskDeployment { tenant, settings, components, args, env, default_parallelism, graph_digest, .. } =
            self.task;
        let (loader, settings) = (&self.environment.components, &settings.tenant);
        let (default_parallelism, graph_digest) = (*default_parallelism, *graph_digest);
        JobComponents { loader, tenant, settings, components, args, env, default_parallelism, graph_digest }
    }

    async fn open_operator(
        &self,
        node: NodeId,
        described: &StreamNode,
        connector: &NativeConnector,
        outlet: Outlet,
    ) -> Result<Segment, TaskError> {
        let StreamNode { uid, name, .. } = described;
        let rows = restored_rows(self.task, &self.environment.checkpoint_storage, uid).await?;
        let policy = self.policy();
        let opened = operator(connector)
            .and_then(|operator| operator.open(&policy))
            .and_then(|operator| AsyncRequests::new(operator.function, operator.settings, &rows));
        let requests = opened.map_err(|error| Failure::from(error).in_operator(name))?;
        let uid = uid.clone();
        let name = name.clone();
        Ok(Segment::Async(Box::new(AsyncSegment {
            node,
            uid,
            name,
            requests,
            outlet,
            known_pending: false,
            results: SlowStart::new(),
        })))
    }

    async fn open_sink(
        &self,
        id: NodeId,
        node: &StreamNode,
        connector: &NativeConnector,
        to_stage: Option<Outlet>,
    ) -> Result<Segment, millrace_connector_api::ConnectorError> {
        let shared = Arc::clone(self.shared);
        // Without acknowledgements the link stops when its window is full.
        let acknowledged = self.acknowledged.get(&id).cloned().unwrap_or_else(|| watch::channel(0).1);
        let outbound = self.environment.outbound.clone();
        let chained = self.task.vertex.chained_edges.iter().map(|edge| (edge.target, edge.format));
        let mut inputs = chained.chain(self.task.inputs.iter().map(|input| (input.target, input.format)));
        let context = SinkContext {
            takes_json: inputs.all(|(target, format)| target != id || format == Format::Json),
            job: self.task.attempt.job,
            submitted_at: self.task.submitted_at,
            other_jobs: self.task.other_jobs.clone(),
            node: id,
            subtask: self.task.attempt.subtask,
            parallelism: self.task.vertex.parallelism,
            attempt: self.task.attempt.attempt,
            checkpointed: self.task.settings.checkpoints.periodic,
            restored: self.task.restore.as_ref().map(|restore| RestoredSink {
                checkpoint: restore.checkpoint,
                committables: restore::committables(restore, &node.uid),
                is_fallback: restore.is_fallback,
            }),
            lineage: self.task.restore.as_ref().and_then(|restore| restore::lineage(restore, node)),
            policy: self.policy(),
            crash_points: self.environment.crash_points.clone(),
            log: Arc::new(ConnectorLog { shared: Arc::clone(&shared), node: id, name: node.name.clone() }),
            collect: Arc::new(CollectLink::new(id, outbound, acknowledged, shared)),
        };
        let mut sink = sink_with_code(connector, &self.code()).await?.open(context).await?;
        let subtask = self.task.attempt.subtask;
        if let Some(counter) =
            self.task.restore.as_ref().and_then(|restore| restore::sink_counter(restore, &node.uid, subtask))
        {
            sink.restore_counter(counter);
        }

        let uid = node.uid.clone();
        let name = node.name.clone();
        let to_stage = to_stage.map(|outlet| Box::new((id, outlet)));
        let reporter = sink.wants_early_checkpoints().then(|| {
            let pending = millrace_task_core::PendingOutput::new(self.task.attempt);
            Box::new(OutputReporter { pending, outbound: self.environment.outbound.clone() })
        });
        Ok(Segment::Sink(NativeSink {
            uid,
            name,
            sink,
            closed: false,
            request_bytes: 0,
            prepared: BTreeMap::new(),
            to_stage,
            reporter,
        }))
    }
}

/// Tells the reader of a source what becomes of its rows.
fn prepare_reader(task: &TaskDeployment, source: NodeId, reader: &mut dyn SourceReader) {
    let chained = || task.vertex.chained_edges.iter().filter(|edge| edge.source == source);
    let sent = || task.outputs.iter().filter(|output| output.source == source);
    chained()
        .map(|edge| edge.format)
        .chain(sent().map(|output| output.format))
        .for_each(|format| reader.emit_as(format));
    let is_guest =
        |target| task.vertex.nodes.iter().any(|(id, node)| *id == target && node.kind.guest_code().is_some());
    if task.settings.failed_records.skips
        && sent().next().is_none()
        && chained().all(|edge| edge.format == Format::Json && is_guest(edge.target))
    {
        reader.pass_undecodable();
    }
}
