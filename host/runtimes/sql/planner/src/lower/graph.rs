//! The job's graph while it is planned: its nodes with their uids and code, its edges, and its `EXPLAIN` text.

use std::collections::BTreeSet;
use std::rc::Rc;

use millrace::Environment;
use millrace::graph::{Chaining, Edge, Format, GuestCode, NativeConnector, Node, NodeKind, Partitioning};
use millrace::raw::{self, RawFactory};
use sql_operators::keyed::{self, Head};
use sql_operators::remote::Messages;
use sql_operators::stateless::{self, Input};
use sql_operators::steps::{Step, StepTree};
use sql_scalar::{Counter, Expr, Settings};
use sql_syntax::{Position, Result};
use sql_tables::{DecoderFactory, Projection, RemoteCodec, Sharing};

use super::encoding::Digest;
use super::flow::{Flow, Tail};
use super::show::shorten;
use super::variances::SharedLimits;
use crate::exprs::has_volatile;
use crate::plan::ResolvedTable;

/// The host allows 1,000, and adds some itself.
const NODES_MAX: usize = 900;
const STEPS_MAX: usize = 5_000;
/// The prefix of the configuration that the host reads in `millrace_graph::GuestCode::follows`.
const FOLLOWS: &str = "millrace.follows=";
/// Likewise for `GuestCode::late_after`.
const LATE_AFTER: &str = "millrace.late-after=";
/// Likewise for `CODE_OF` in the JobManager's planner.
const CODE_OF: &str = "millrace.code-of=";
/// Changing this would change the uids of tables with long names.
const LABEL_CHARS_MAX: usize = 40;
const NAME_CHARS_MAX: usize = 120;
const LINE_CHARS_MAX: usize = 600;

/// What runs at the head of a node, before its steps.
#[derive(Clone)]
pub(super) enum Code {
    /// The node runs in the host, or in another component.
    Foreign,
    /// Emits one row without columns.
    Unit,
    /// Decodes a source's records.
    Decode {
        decoder: DecoderFactory,
        /// For each of the table's columns, whether any scan reads it.
        needed: Vec<bool>,
        /// The filter conditions of each scan of the table.
        uses: Vec<Vec<Expr>>,
        /// The source's node, and a function that pushes `needed` and `uses` down into its connector.
        projection: Option<(usize, Projection)>,
        upsert_key: Option<Vec<usize>>,
    },
    /// Decodes the responses of a user-defined function or a lookup.
    Responses(Rc<dyn RemoteCodec>),
    /// An operator that can have keyed state.
    Keyed(Head),
}

/// A node of the job, with what the planner knows about it.
pub(super) struct Planned {
    pub node: Node,
    pub code: Code,
    /// Whether the node is idle between the files of a watched directory, although the user has set no idle timeout.
    pub is_watching: bool,
    /// Whether a table that the node's rows come from has an idle timeout.
    pub may_idle: bool,
    /// Whether the node keeps the digests, the watermark and the idleness of its input.
    pub is_transparent: bool,
    pub steps: StepTree,
    variance_limits: Option<SharedLimits>,
    /// The text of the head in `EXPLAIN`.
    title: String,
    /// The parent and the `EXPLAIN` text of each step, in the order of `steps`.
    lines: Vec<(Option<usize>, String)>,
}

/// Parts of a script share a node if they have equal keys. Only `content` is part of the uid, because the other fields
/// may change in an upgrade.
#[derive(Default, PartialEq)]
pub(super) struct SharingKey {
    pub content: Digest,
    pub ttl_ms: Option<i64>,
    pub wraps_sums: bool,
    /// The function or lookup connector that the node calls, with all its options.
    pub remote: Option<NodeKind>,
}

/// A table that reads from a named replication slot. All tables on one slot share a source node.
pub(super) struct SlotReader {
    pub sharing: Sharing,
    /// The connector that would read this table alone.
    pub connector: NativeConnector,
    pub source: usize,
    pub decoder: usize,
}

/// The graph of all of a script's statements. Nodes are identified by their index.
#[derive(Default)]
pub(crate) struct Graph {
    pub(super) nodes: Vec<Planned>,
    edges: Vec<Edge>,
    steps: usize,
    /// The tables that have a source, each with the `owning_join` of that source.
    pub(super) scans: Vec<(ResolvedTable, Option<Digest>, Flow)>,
    /// While the static input of a join is lowered, a digest of that join. It becomes part of the uids of that input's
    /// sources; `join_inputs.rs` explains why.
    pub(super) owning_join: Option<Digest>,
    /// The tables that name a replication slot.
    pub(super) slot_readers: Vec<SlotReader>,
    /// The nodes that equal parts of the script share.
    pub(super) shared: Vec<(SharingKey, usize)>,
    /// The expressions of filters and projections that read the clock or draw random values.
    pub(super) volatile: Vec<Expr>,
    pub has_endless_source: bool,
    /// The first table that is read from the cluster's own storage, and the first one that is not.
    pub stored_input: Option<String>,
    pub(super) other_input: Option<String>,
    /// The paths of the tables that the job reads or writes.
    pub paths: Vec<String>,
    pub warnings: Vec<String>,
    /// The accumulators that [`Self::warn`] has raised.
    pub data_warnings: BTreeSet<String>,
}

/// Returns the kind of a node that runs in the SQL component itself.
pub(super) fn own_kind() -> NodeKind {
    NodeKind::Operator(GuestCode::default())
}

impl Graph {
    /// Adds a node, whose uid is made of the label and the digest. With `is_single`, it runs as one subtask.
    pub(super) fn add(
        &mut self,
        label: &str,
        digest: Digest,
        title: &str,
        kind: NodeKind,
        code: Code,
        is_single: bool,
    ) -> usize {
        let node = Node {
            uid: self.new_uid(label, digest),
            name: shorten(title, NAME_CHARS_MAX),
            kind,
            parallelism: is_single.then_some(1),
            max_parallelism: None,
            slot_sharing_group: None,
            chaining: Chaining::Always,
            generates_watermarks: false,
            periodic_watermarks: false,
            idle_timeout_ms: None,
            alignment: None,
        };

        self.nodes.push(Planned {
            node,
            code,
            is_watching: false,
            may_idle: false,
            is_transparent: false,
            steps: StepTree::default(),
            variance_limits: None,
            title: title.to_owned(),
            lines: Vec::new(),
        });
        self.nodes.len() - 1
    }

    /// Returns a uid such as `groupaggregate-0123456789abcdef`, with a counter at its end if that one is taken.
    fn new_uid(&self, label: &str, digest: Digest) -> String {
        let sanitize = |character: char| {
            if character.is_ascii_alphanumeric() { character } else { '-' }
        };
        let label: String = label.chars().take(LABEL_CHARS_MAX).map(sanitize).collect();
        let uid = format!("{}-{:016x}", label.to_lowercase(), digest as u64);

        let duplicates = self.nodes.iter().filter(|known| known.node.uid.starts_with(&uid)).count();
        if duplicates == 0 { uid } else { format!("{uid}-{duplicates}") }
    }

    /// Warns about the rows of the result. Unlike `warnings`, this also reaches those who read the result later.
    pub fn warn(&mut self, counter: Counter, detail: &str) {
        self.data_warnings.insert(counter.about(detail));
    }

    /// Fails if the job has too many operators or steps.
    pub(super) fn check_size(&self, at: Position) -> Result<()> {
        if self.nodes.len() > NODES_MAX || self.steps > STEPS_MAX {
            return at.fail(format!(
                "the job has over {NODES_MAX} operators or {STEPS_MAX} steps; split it into several jobs"
            ));
        }
        Ok(())
    }

    /// Checks that stored tables are only read by a query that reads nothing else. The leader runs such a query itself,
    /// without a job.
    pub fn check_stored_input(&self, at: Position, is_query: bool) -> Result<()> {
        let Some(stored) = &self.stored_input else {
            return Ok(());
        };

        let is_remote = |planned: &Planned| matches!(planned.code, Code::Responses(_));
        let refusal = match &self.other_input {
            _ if !is_query => {
                "a job cannot read it as a source; define the table's query as a view, and use that view in both jobs"
                    .to_owned()
            }
            Some(other) => format!("a query on it cannot also read '{other}'; materialize that table too"),
            None if self.nodes.iter().any(is_remote) => {
                "a query on it cannot use lookup joins or user-defined functions; use them in a materialized table \
                 instead"
                    .to_owned()
            }
            None => return Ok(()),
        };
        at.fail(format!("the cluster stores the table '{stored}', so {refusal}"))
    }

    /// Appends a step to every tail of a flow. `text` describes it in `EXPLAIN`.
    pub(super) fn append(&mut self, flow: &mut Flow, step: &Step, settings: &Settings, text: &str) {
        if let Step::Calc { filter, projections } = step {
            let exprs = filter.iter().chain(projections.iter().flatten());
            self.volatile.extend(exprs.filter(|expr| has_volatile(expr)).cloned());
        }

        self.steps += flow.tails.len();
        for tail in &mut flow.tails {
            let node = &mut self.nodes[tail.node];
            node.lines.push((tail.step, shorten(text, LINE_CHARS_MAX)));
            tail.step = Some(node.steps.add(tail.step, step.clone(), settings));
        }
    }

    /// Returns whether a node that this flow is forwarded to needs one subtask. Rebalancing would reorder changes.
    pub(super) fn is_single(&self, flow: &Flow) -> bool {
        flow.tails.iter().any(|tail| self.nodes[tail.node].node.parallelism.is_some())
    }

    /// Returns whether any part of a flow is idle between the files of a watched directory.
    pub(super) fn is_watching(&self, flow: &Flow) -> bool {
        flow.tails.iter().any(|tail| self.nodes[tail.node].is_watching)
    }

    /// Adds an edge from every tail of a flow to one input of `target`. The port encodes and partitions the rows.
    pub(super) fn connect(&mut self, flow: &Flow, port: &Step, target: usize, input: usize, format: Format) {
        self.steps += flow.tails.len();
        self.nodes[target].steps.takes_changes |= flow.is_updating();
        for Tail { node, step } in flow.tails.iter().copied() {
            let (partitioning, how) = match port {
                Step::Hash(key) | Step::Combine(key, _) => {
                    (Partitioning::Hash, format!(" by ({})", flow.names(key.iter().copied())))
                }
                Step::Broadcast => (Partitioning::Broadcast, " to all subtasks".to_owned()),
                _ if self.nodes[node].node.parallelism == self.nodes[target].node.parallelism => {
                    (Partitioning::Forward, String::new())
                }
                _ => (Partitioning::Global, String::new()),
            };
            self.nodes[target].may_idle |= self.nodes[node].may_idle;

            let changes = if flow.is_updating() { "changes" } else { "inserts" };
            self.nodes[node].lines.push((step, format!("send {changes} to {}{how}", target + 1)));

            let source_port = self.nodes[node].steps.add_port(step, port.clone());
            self.edges.push(Edge {
                source: node as u32,
                source_port,
                target: target as u32,
                target_port: input as u32,
                partitioning,
                format,
            });
        }
    }

    /// Returns the nearest operators with state that a node's rows come from, or the node itself if it is one.
    fn keyed_origins(&self, node: usize) -> Vec<usize> {
        let Planned { code, is_transparent, .. } = &self.nodes[node];
        if matches!(code, Code::Keyed(_)) && !is_transparent { vec![node] } else { self.keyed_inputs(node) }
    }

    /// Tells the host that `node` must not start with empty state while the producers of its changes restore theirs.
    pub(super) fn require_all_changes(&mut self, node: usize, origins: &[usize]) {
        self.configure(node, FOLLOWS, origins);
    }

    /// Asks the host to notify `node` if it starts with empty state while `origins` restore theirs.
    pub(super) fn note_late_start(&mut self, node: usize, origins: &[usize]) {
        self.configure(node, LATE_AFTER, origins);
    }

    fn configure(&mut self, node: usize, prefix: &str, origins: &[usize]) {
        let uids: BTreeSet<&str> = origins.iter().map(|origin| self.nodes[*origin].node.uid.as_str()).collect();
        if !uids.is_empty() {
            let config = format!("{prefix}{}", Vec::from_iter(uids).join(","));
            self.nodes[node].node.kind = NodeKind::Operator(GuestCode { config, ..GuestCode::default() });
        }
    }

    /// Asks the host to append the digest of a component to the uid of `node`.
    pub(super) fn tie_to_code(&mut self, node: usize, component: &str) {
        let config = format!("{CODE_OF}{component}");
        self.nodes[node].node.kind = NodeKind::Operator(GuestCode { config, ..GuestCode::default() });
    }

    /// Registers the limits that the factory of a flow's operator reads, or adds to them if the operator is shared.
    pub(super) fn limit_variances(&mut self, flow: &Flow, limits: SharedLimits) {
        match &mut self.nodes[flow.tails[0].node].variance_limits {
            Some(known) => known.tighten(&limits),
            unknown => *unknown = Some(limits),
        }
    }

    /// Returns these nodes and all nodes upstream of them.
    fn with_upstream(&self, nodes: impl IntoIterator<Item = usize>) -> BTreeSet<usize> {
        let mut found = BTreeSet::from_iter(nodes);
        // An edge is added after all edges that lead to its source, so one backward pass finds them all.
        for edge in self.edges.iter().rev() {
            if found.contains(&(edge.target as usize)) {
                found.insert(edge.source as usize);
            }
        }
        found
    }

    /// Returns the sources of a flow that is computed from `VALUES` alone, and nothing for any other flow.
    pub(super) fn constant_sources(&self, flow: &Flow) -> Vec<usize> {
        let nodes = self.with_upstream(flow.tails.iter().map(|tail| tail.node));
        if nodes.iter().any(|node| matches!(self.nodes[*node].code, Code::Decode { .. })) {
            return Vec::new();
        }
        nodes.into_iter().filter(|node| matches!(self.nodes[*node].node.kind, NodeKind::NativeSource(_))).collect()
    }

    /// Returns the components with functions whose results stay in state, or in the rows that a flow updates.
    pub(super) fn remembered_components(&self, flow: &Flow) -> BTreeSet<String> {
        let tails = flow.tails.iter().map(|tail| tail.node);
        let nodes = if flow.is_updating() {
            self.with_upstream(tails)
        } else {
            self.with_upstream(tails.flat_map(|node| self.keyed_origins(node)))
        };

        let component = |node: usize| match &self.nodes[node].node.kind {
            NodeKind::Operator(code) => code.component.clone(),
            _ => None,
        };
        nodes.into_iter().filter_map(component).collect()
    }

    /// Makes a node and all operators upstream of it process one record at a time.
    pub(super) fn unbatch_before(&mut self, node: usize) {
        let before = self.with_upstream([node]);
        for edge in self.edges.iter().filter(|edge| before.contains(&(edge.target as usize))) {
            self.nodes[edge.source as usize].steps.stop_combining(edge.source_port);
        }

        for node in before {
            if let Code::Keyed(head) = &mut self.nodes[node].code {
                head.is_unbatched = true;
            }
        }
    }

    /// Returns the nearest stateful operators upstream of a node.
    fn keyed_inputs(&self, node: usize) -> Vec<usize> {
        let sources: BTreeSet<_> =
            self.edges.iter().filter(|edge| edge.target as usize == node).map(|edge| edge.source).collect();
        sources.into_iter().flat_map(|source| self.keyed_origins(source as usize)).collect()
    }

    /// Lets the stateful operators that produce a node's rows become idle, if their tables have an idle timeout.
    ///
    /// This is only safe for the first stateful operator after a table, and only if it does not delay its watermark.
    /// Other operators cannot tell an idle table from one whose event time stands still, and would lose its rows.
    pub(super) fn allow_idleness(&mut self, node: usize) {
        for origin in self.keyed_origins(node) {
            let is_first_stateful = self.keyed_inputs(origin).is_empty();
            let Planned { node, code: Code::Keyed(head), may_idle: true, .. } = &mut self.nodes[origin] else {
                continue;
            };
            if is_first_stateful && head.watermark_delay_ms.unwrap_or(0) == 0 {
                head.watermark_delay_ms = None;
                node.generates_watermarks = false;
            }
        }
    }

    /// Connects a foreign node with the next one to be added, which decodes its records.
    pub(super) fn connect_decoder(&mut self, source: usize, format: Format) {
        let source = source as u32;
        self.edges.push(Edge {
            source,
            source_port: 0,
            target: self.nodes.len() as u32,
            target_port: 0,
            partitioning: Partitioning::Forward,
            format,
        });
    }

    /// Makes a source read the tables of all its decoders, if it has several. Returns false if it cannot.
    pub(super) fn share_source(&mut self, source: usize) -> bool {
        let readers: Vec<_> = self.slot_readers.iter().filter(|reader| reader.source == source).collect();
        if readers.len() < 2 {
            return true;
        }

        for reader in &readers {
            if let Code::Decode { decoder, .. } = &mut self.nodes[reader.decoder].code {
                decoder.clone_from(&reader.sharing.decoder);
            }
        }

        let Some(connector) = sql_tables::shared_source(readers.iter().map(|reader| &reader.connector)) else {
            return false;
        };
        self.nodes[source].node.kind = NodeKind::NativeSource(connector);
        true
    }

    /// Gives each source a position of its own, for the version `owner` of a materialized table.
    pub fn own_inputs(&mut self, owner: &str) {
        for Planned { node, .. } in &mut self.nodes {
            if let NodeKind::NativeSource(source) = &mut node.kind {
                sql_tables::give_own_position(source, owner, &node.uid);
            }
        }
    }

    /// Returns the text of `EXPLAIN`: the numbered nodes, each with its tree of steps.
    pub fn explain(&self) -> String {
        let mut text = String::new();
        for (planned @ Planned { node, title, .. }, number) in self.nodes.iter().zip(1..) {
            let kind = match node.kind {
                NodeKind::NativeSource(_) => "Source ",
                NodeKind::NativeSink(_) => "Sink ",
                _ => "",
            };
            let single = if node.parallelism.is_some() { ", one subtask" } else { "" };
            text += &format!("{number}. {kind}{} [{}{single}]\n", shorten(title, LINE_CHARS_MAX), node.uid);
            explain_steps(planned, None, 2, &mut text);
        }
        text
    }

    /// Adds all nodes and edges to the SDK's environment.
    pub fn build(&self, env: &Environment) {
        // The first operator of this component reports them all.
        let mut warnings = self.data_warnings.clone();
        for planned in &self.nodes {
            let open = factory(planned.code.clone(), planned.steps.clone());
            let open = open.map(|open| with_warnings(open, std::mem::take(&mut warnings)));
            raw::add_node(env, planned.node.clone(), open);
        }
        for edge in &self.edges {
            raw::add_edge(env, *edge);
        }
    }
}

fn explain_steps(node: &Planned, parent: Option<usize>, level: usize, text: &mut String) {
    for (step, (step_parent, line)) in node.lines.iter().enumerate() {
        if *step_parent == parent && node.steps.is_used(step) {
            *text += &format!("{}{line}\n", "  ".repeat(level));
            explain_steps(node, Some(step), level + 1, text);
        }
    }
}

fn with_warnings(open: RawFactory, accumulators: BTreeSet<String>) -> RawFactory {
    Box::new(move |context| {
        for name in accumulators {
            sql_operators::add_count(&*context.host, context.node, &name, 1);
        }
        open(context)
    })
}

/// Returns the function that opens a node at run time, unless the node runs outside this component.
fn factory(code: Code, steps: StepTree) -> Option<RawFactory> {
    Some(match code {
        Code::Foreign => return None,
        Code::Unit => Box::new(move |context| stateless::open(&context, Input::Unit, &steps)),
        Code::Decode { decoder, needed, upsert_key, .. } => Box::new(move |context| {
            stateless::open(&context, Input::Source { decoder: decoder(&needed), upsert_key }, &steps)
        }),
        Code::Responses(codec) => {
            Box::new(move |context| stateless::open(&context, Input::Responses(Messages::new(codec)), &steps))
        }
        Code::Keyed(head) => Box::new(move |mut context| keyed::open(&mut context, &head, &steps)),
    })
}
