//! Turns a bundle into a plan: checks the components, runs the builder, chains the graph, checks the connectors.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_connector_api::{AccessPolicy, ConnectorError};
use millrace_connector_registry::{operator, sink, source};
use millrace_graph::{
    GraphContext, GraphLimits, JobGraph, NativeConnector, NodeKind, SinkStage, StreamEdge, StreamGraph, StreamNode,
};
use millrace_protocol::ComponentRef;
use millrace_sandbox::{BuiltJob, CompiledComponent, Sandbox};
use millrace_storage::{Bundle, Manifest};
use millrace_types::{
    Digest, Failure, FailureKind, JobEnvironment, MAX_PARALLELISM_PER_VERTEX, NodeId, SandboxLimits, TenantId, Warning,
    WarningCode,
};

use crate::planning::instance_quotas::InstanceQuotas;
use crate::planning::uploads::in_component;
use crate::planning::{building, offers, programs};

/// Begins the configuration of an operator whose uid has to change with the code of the component that it names.
const CODE_OF: &str = "millrace.code-of=";

/// The graphs and components of a run.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The graph from the builder or the manifest, with the operators of its WASI programs.
    pub stream_graph: StreamGraph,
    /// Its digest without those operators, which every instance's builder has to reproduce.
    pub graph_digest: Digest,
    /// The chained graph.
    pub job_graph: JobGraph,
    /// The bundle's components.
    pub components: BTreeMap<String, ComponentRef>,
    pub manifest: Arc<Manifest>,
    /// The environment with which the graph was built.
    pub env: JobEnvironment,
    /// What the builder has warned of.
    pub warnings: Vec<Warning>,
}

/// The input for a plan.
#[derive(Clone)]
pub struct PlanInput<'a> {
    /// What the tenant's connectors may access.
    pub policy: &'a AccessPolicy,
    /// The quotas of the tenant's instances.
    pub quotas: InstanceQuotas,
    pub manifest: &'a Manifest,
    /// The digests of its components.
    pub components: &'a BTreeMap<String, Digest>,
    /// The component that builds the graph, unless the manifest states the graph.
    pub builder: Option<&'a CompiledComponent>,
    /// The components that are WASI programs, by name.
    pub programs: &'a BTreeMap<String, CompiledComponent>,
    /// The job's variables and time of deployment.
    pub env: JobEnvironment,
}

/// Makes plans; cheap to clone.
#[derive(Clone)]
pub struct Planner {
    sandbox: Sandbox,
    limits: SandboxLimits,
    graph_limits: GraphLimits,
    /// Whether to probe the external services that connectors use.
    probes: bool,
}

impl Planner {
    /// Creates a planner that runs builders in this sandbox.
    pub fn new(sandbox: Sandbox, limits: SandboxLimits) -> Self {
        // Only a cluster knows how many channels it allows.
        let graph_limits = GraphLimits { channels_max: u64::MAX, ..GraphLimits::default() };
        Self { sandbox, limits, graph_limits, probes: true }
    }

    /// Holds graphs to a cluster's limits.
    pub(crate) fn with_graph_limits(self, graph_limits: GraphLimits) -> Self {
        Self { graph_limits, ..self }
    }

    /// Turns off probes of external services, for plans that are only displayed.
    #[must_use]
    pub fn offline(self) -> Self {
        Self { probes: false, ..self }
    }

    /// Checks and compiles all components of a bundle, so that errors show at the upload.
    pub async fn check(&self, tenant: &TenantId, bundle: &Bundle) -> Result<(), Failure> {
        for (name, component) in &bundle.components {
            let compiled = self.sandbox.compile(tenant, &component.digest, component.bytes.clone()).await;
            let compiled = compiled.map_err(|error| in_component(name, error))?;
            let is_entry = bundle.manifest.application.entry.as_deref() == Some(name);
            if is_entry && !compiled.info().exports_program {
                return Err(invalid(format!("the entry component \"{name}\" exports no builder"))
                    .with_remedy("set application.entry in millrace.toml to the component with the builder"));
            }
        }
        Ok(())
    }

    /// Returns the plan of a run with these arguments.
    pub async fn plan(&self, of: PlanInput<'_>, args: &[String], parallelism: u32) -> Result<Plan, Failure> {
        if !(1..=MAX_PARALLELISM_PER_VERTEX).contains(&parallelism) {
            return Err(invalid(format!("the parallelism is {parallelism}"))
                .with_remedy(format!("choose one from 1 to {MAX_PARALLELISM_PER_VERTEX}")));
        }
        let components = self.component_refs(of.manifest, of.components, &of.quotas);
        let BuiltJob { graph: mut stream_graph, warnings } = self.stream_graph(&of, args, parallelism).await?;
        let graph_digest = stream_graph.digest();
        tie_uids_to_code(&mut stream_graph, of.components);
        programs::expand(&self.sandbox, &mut stream_graph, of.programs, of.manifest.application.entry.as_deref())
            .await?;

        let names: BTreeSet<String> = components.keys().cloned().collect();
        let context = GraphContext {
            limits: self.graph_limits,
            components: &names,
            entry_component: of.manifest.application.entry.as_deref(),
            default_parallelism: parallelism,
        };
        let job_graph = JobGraph::build_with_sink_stages(&stream_graph, &context, stage_of);
        let job_graph = job_graph.map_err(|error| invalid(error.to_string()))?;
        self.check_connectors(of.policy, &stream_graph)
            .await
            .map_err(|failure| of.policy.secrets.used.hide_in(failure))?;
        let manifest = Arc::new(of.manifest.clone());
        let warnings = warnings.into_iter().map(|text| WarningCode::Application.warning(text)).collect();
        Ok(Plan { graph_digest, stream_graph, job_graph, components, manifest, env: of.env, warnings })
    }

    /// Checks how a graph uses another component's operators, if that component describes them.
    pub async fn check_offers(
        &self,
        plan: &Plan,
        (name, component): (&str, &CompiledComponent),
        args: &[String],
        parallelism: u32,
    ) -> Result<(), Failure> {
        if !component.info().exports_program || component.program().is_some() {
            return Ok(());
        }
        let built = building::build(&self.sandbox, component, args, parallelism, &plan.env).await;
        let offered = built.map_err(|mut failure| {
            failure.message = format!("the component \"{name}\": {}", failure.message);
            failure
        })?;
        offers::check(&plan.stream_graph, name, &offered.graph)
    }

    /// Returns a bundle's components in the form that tasks receive.
    pub(crate) fn component_refs(
        &self,
        manifest: &Manifest,
        digests: &BTreeMap<String, Digest>,
        quotas: &InstanceQuotas,
    ) -> BTreeMap<String, ComponentRef> {
        let component = |(name, digest): (&String, &Digest)| {
            let limits = quotas.of_component(&self.limits, manifest, name);
            // Other components may have a builder, too, and offer operators to this graph.
            let has_builder = manifest.builder() == Some(name);
            (name.clone(), ComponentRef { digest: *digest, has_builder, limits })
        };
        digests.iter().map(component).collect()
    }

    async fn stream_graph(&self, of: &PlanInput<'_>, args: &[String], parallelism: u32) -> Result<BuiltJob, Failure> {
        let without_warnings = |graph| BuiltJob { graph, warnings: Vec::new() };
        if let Some(graph) = of.manifest.stream_graph().map_err(|error| invalid(error.to_string()))? {
            return Ok(without_warnings(graph));
        }
        if let Some(program) = of.manifest.builder().filter(|entry| of.programs.contains_key(*entry)) {
            return programs::job_graph(&of.manifest.application.name, program, args).map(without_warnings);
        }

        let builder = of.builder.ok_or_else(|| {
            invalid("the bundle names no component with a builder and defines no graph")
                .with_remedy("set application.entry, or define the graph under [graph], in millrace.toml")
        })?;
        building::build(&self.sandbox, builder, args, parallelism, &of.env).await
    }

    /// Checks a sink that is not part of the application.
    pub(crate) async fn check_sink(&self, policy: &AccessPolicy, connector: &NativeConnector) -> Result<(), Failure> {
        let sink = sink(connector)?;
        sink.check(policy).await?;
        sink.probe(policy).await.map_err(|error| policy.secrets.used.hide_in(error.into()))
    }

    /// Checks the options and stream formats of native connectors.
    async fn check_connectors(&self, policy: &AccessPolicy, graph: &StreamGraph) -> Result<(), Failure> {
        for node in &graph.nodes {
            of_node(node, check_connector(&node.kind, policy).await)?;
        }
        graph.edges.iter().try_for_each(|edge| check_formats(graph, edge))?;
        if self.probes {
            for node in &graph.nodes {
                of_node(node, probe_connector(&node.kind, policy).await)?;
            }
        }
        Ok(())
    }
}

/// Appends a component's digest to the uids that ask for it. SQL thereby notices that a user-defined function has new code.
fn tie_uids_to_code(graph: &mut StreamGraph, components: &BTreeMap<String, Digest>) {
    for node in &mut graph.nodes {
        let component = node.kind.guest_code().and_then(|code| code.config.strip_prefix(CODE_OF));
        if let Some(digest) = component.and_then(|name| components.get(name)) {
            let digest = digest.to_string();
            node.uid = format!("{}-{digest:.16}", node.uid);
        }
    }
}

fn stage_of(connector: &NativeConnector) -> Option<SinkStage> {
    let sink = sink(connector).ok()?;
    sink.committer().map(|_| SinkStage::Committer).or_else(|| sink.table().map(|_| SinkStage::Store))
}

async fn check_connector(kind: &NodeKind, policy: &AccessPolicy) -> Result<(), ConnectorError> {
    match kind {
        NodeKind::NativeSource(connector) => source(connector)?.check(policy).await,
        NodeKind::NativeSink(connector) => sink(connector)?.check(policy).await,
        NodeKind::NativeOperator(connector) => operator(connector)?.check(policy),
        NodeKind::Source(_) | NodeKind::Operator(_) => Ok(()),
    }
}

async fn probe_connector(kind: &NodeKind, policy: &AccessPolicy) -> Result<(), ConnectorError> {
    match kind {
        NodeKind::NativeSource(connector) => source(connector)?.probe(policy).await,
        NodeKind::NativeSink(connector) => sink(connector)?.probe(policy).await,
        NodeKind::NativeOperator(connector) => operator(connector)?.probe(policy).await,
        NodeKind::Source(_) | NodeKind::Operator(_) => Ok(()),
    }
}

/// Checks that native connectors support the format of their stream.
fn check_formats(graph: &StreamGraph, edge: &StreamEdge) -> Result<(), Failure> {
    let node = |id: NodeId| graph.nodes.get(id.0 as usize);
    let emits = node(edge.source).and_then(|node| match &node.kind {
        NodeKind::NativeSource(connector) => {
            let emitted =
                source(connector).map(|source| if source.emits(edge.format) { edge.format } else { source.format() });
            Some((node, "source", emitted))
        }
        NodeKind::NativeOperator(connector) => {
            Some((node, "operator", operator(connector).map(|operator| operator.format())))
        }
        _ => None,
    });
    if let Some((node, what, emitted)) = emits {
        let emitted = of_node(node, emitted)?;
        if emitted != edge.format {
            return Err(invalid(format!(
                "the {what} emits {emitted:?} but its stream is declared as {:?}",
                edge.format
            ))
            .in_operator(&node.name)
            .with_remedy(format!("declare the stream in the format that the {what} emits")));
        }
    }
    let accepts = node(edge.target).and_then(|node| match &node.kind {
        NodeKind::NativeSink(connector) => {
            let remedy = "convert the records to text before the sink, for example with a map";
            Some((node, "sink", sink(connector).map(|sink| sink.accepts(edge.format)), remedy))
        }
        NodeKind::NativeOperator(connector) => {
            let remedy = "set the stream's format in the operator's options, or send it records in another format";
            Some((node, "operator", operator(connector).map(|operator| operator.accepts() == edge.format), remedy))
        }
        _ => None,
    });
    let Some((node, what, accepts, remedy)) = accepts else { return Ok(()) };
    if of_node(node, accepts)? {
        return Ok(());
    }
    let message = format!("the {what} does not take records in the format {:?}", edge.format);
    Err(invalid(message).in_operator(&node.name).with_remedy(remedy))
}

fn of_node<T>(node: &StreamNode, result: Result<T, ConnectorError>) -> Result<T, Failure> {
    result.map_err(|error| Failure::from(error).in_operator(&node.name))
}

fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(FailureKind::InvalidApplication, message)
}
