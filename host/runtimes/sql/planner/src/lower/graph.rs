//! The job's graph, with the code of its nodes.

use std::collections::BTreeSet;
use std::rc::Rc;

use millrace::Environment;
use millrace::graph::{Chaining, Edge, Format, GuestCode, NativeConnector, Node, NodeKind, Partitioning};
use millrace::raw::{self, RawFactory};
use sql_operators::keyed::{self, Head};
use sql_operators::remote::Messages;
use sql_operators::stateless::{self, Input};
use sql_operators::steps::{Step, StepTree};
use sql_scalar::Expr;
use sql_scalar::Settings;
use sql_syntax::{Position, Result};
use sql_tables::Projection;
use sql_tables::{DecoderFactory, RemoteCodec, Sharing};

use super::encoding::Digest;
use super::flow::{Flow, Tail};
use super::show::shorten;
use crate::plan::ResolvedTable;

/// The host allows 1,000, and adds some itself.
const NODES_MAX: usize = 900;
const STEPS_MAX: usize = 5_000;
/// The beginning of the configuration that the host reads in `millrace_graph::GuestCode::follows`.
const FOLLOWS: &str = "millrace.follows=";
/// Likewise for `GuestCode::late_after`.
const LATE_AFTER: &str = "millrace.late-after=";
const NAME_CHARS_MAX: usize = 120;
const LINE_CHARS_MAX: usize = 600;

#[derive(Clone)]
pub(super) enum Code {
    /// The node runs in the host, or in another component.
    Foreign,
    Unit,
    Decode {
        decoder: DecoderFactory,
        needed: Vec<bool>,
        /// The conditions on the rows of each use, the source's node, and how that reads less.
        uses: Vec<Vec<Expr>>,
        projection: Option<(usize, Projection)>,
        upsert_key: Option<Vec<usize>>,
    },
    Responses(Rc<dyn RemoteCodec>),
    Keyed(Head),
}

pub(super) struct Planned {
    pub node: Node,
    pub code: Code,
    /// Whether the node is idle between the files of a watched folder, although the user has set no idle timeout.
    pub is_watching: bool,
    /// Whether a table that the node's rows come from has an idle timeout.
    pub may_idle: bool,
    /// Whether the node keeps the digests, the watermark and the idleness of its input.
    pub is_transparent: bool,
    pub steps: StepTree,
    /// The text of the head, and of each step with its parent.
    title: String,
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

pub(super) struct SlotReader {
    pub sharing: Sharing,
    /// The source of this table alone.
    pub connector: NativeConnector,
    pub source: usize,
    pub decoder: usize,
}

#[derive(Default)]
pub(crate) struct Graph {
    pub(super) nodes: Vec<Planned>,
    edges: Vec<Edge>,
    steps: usize,
    /// The tables that are read, each with its `reader`.
    pub(super) scans: Vec<(ResolvedTable, Option<Digest>, Flow)>,
    /// While a join's constant side is added: a digest of that join. It is part of the uids of that side's sources, so that a
    /// changed join gets their rows again.
    pub(super) reader: Option<Digest>,
    /// The tables that name a replication slot.
    pub(super) slot_readers: Vec<SlotReader>,
    /// The nodes that equal parts of the script share.
    pub(super) shared: Vec<(SharingKey, usize)>,
    pub has_endless_source: bool,
    /// The first table that is read from the cluster's own storage, and the first one that is not.
    pub stored_input: Option<String>,
    pub(super) other_input: Option<String>,
    pub paths: Vec<String>,
    pub warnings: Vec<String>,
}

pub(super) fn own_kind() -> NodeKind {
    NodeKind::Operator(GuestCode::default())
}

impl Graph {
    /// Adds a node, whose uid is made of the label and the digest.
    pub(super) fn add(
        &mut self,
        label: &str,
        digest: Digest,
        title: &str,
        kind: NodeKind,
        code: Code,
        is_single: bool,
    ) -> usize {
        let label: String =
            label.chars().take(40).map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '-' }).collect();
        let mut uid = format!("{}-{:016x}", label.to_lowercase(), digest as u64);
        let twins = self.nodes.iter().filter(|known| known.node.uid.starts_with(&uid)).count();
        if twins > 0 {
            uid = format!("{uid}-{twins}");
        }
        let node = Node {
            uid,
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
            title: title.to_owned(),
            lines: Vec::new(),
        });
        self.nodes.len() - 1
    }

    pub(super) fn check_size(&self, at: Position) -> Result<()> {
        if self.nodes.len() > NODES_MAX || self.steps > STEPS_MAX {
            return at.fail(format!(
                "the job has over {NODES_MAX} operators or {STEPS_MAX} steps; split it into several jobs"
            ));
        }
        Ok(())
    }

    /// Checks that only a query reads stored tables, and then nothing else. The leader runs it, without a job.
    pub fn check_stored_input(&self, at: Position, is_query: bool) -> Result<()> {
        let Some(stored) = &self.stored_input else { return Ok(()) };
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

    pub(super) fn append(&mut self, flow: &mut Flow, step: &Step, settings: &Settings, text: &str) {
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

    pub(super) fn connect(&mut self, flow: &Flow, port: &Step, target: usize, input: usize, format: Format) {
        self.steps += flow.tails.len();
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

    /// Tells the host that a node must not begin empty while the nodes that make its changes go on.
    pub(super) fn require_all_changes(&mut self, node: usize, origins: &[usize]) {
        self.configure(node, FOLLOWS, origins);
    }

    /// Asks the host to tell a node if it begins while these nodes go on.
    pub(super) fn note_late_start(&mut self, node: usize, origins: &[usize]) {
        self.configure(node, LATE_AFTER, origins);
    }

    fn configure(&mut self, node: usize, beginning: &str, origins: &[usize]) {
        let uids: BTreeSet<&str> = origins.iter().map(|origin| self.nodes[*origin].node.uid.as_str()).collect();
        if !uids.is_empty() {
            let config = format!("{beginning}{}", Vec::from_iter(uids).join(","));
            self.nodes[node].node.kind = NodeKind::Operator(GuestCode { config, ..GuestCode::default() });
        }
    }

    /// Makes all operators before a node take one record at a time.
    pub(super) fn unbatch_before(&mut self, node: usize) {
        let mut before = BTreeSet::from([node]);
        // An edge is added after all edges that lead to its source.
        for edge in self.edges.iter().rev() {
            if before.contains(&(edge.target as usize)) {
                before.insert(edge.source as usize);
                self.nodes[edge.source as usize].steps.stop_combining(edge.source_port);
            }
        }
        for node in before {
            if let Code::Keyed(head) = &mut self.nodes[node].code {
                head.is_unbatched = true;
            }
        }
    }

    fn keyed_inputs(&self, node: usize) -> Vec<usize> {
        let sources: BTreeSet<_> =
            self.edges.iter().filter(|edge| edge.target as usize == node).map(|edge| edge.source).collect();
        sources.into_iter().flat_map(|source| self.keyed_origins(source as usize)).collect()
    }

    /// Lets a node be idle with its tables, if they have an idle timeout. That works for one operator with state that does not
    /// delay its watermark. Others cannot tell an idle table from one whose event time stands still, and would lose its rows.
    pub(super) fn allow_idleness(&mut self, node: usize) {
        for origin in self.keyed_origins(node) {
            let sees_tables = self.keyed_inputs(origin).is_empty();
            let Planned { node, code: Code::Keyed(head), may_idle: true, .. } = &mut self.nodes[origin] else {
                continue;
            };
            if sees_tables && head.watermark_delay_ms.unwrap_or(0) == 0 {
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
        let shared = sql_tables::shared_source(readers.iter().map(|reader| &reader.connector));
        shared.map(|connector| self.nodes[source].node.kind = NodeKind::NativeSource(connector)).is_some()
    }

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

    pub fn build(&self, env: &Environment) {
        for planned in &self.nodes {
            raw::add_node(env, planned.node.clone(), factory(planned.code.clone(), planned.steps.clone()));
        }
        self.edges.iter().for_each(|edge| raw::add_edge(env, *edge));
    }
}

fn explain_steps(node: &Planned, parent: Option<usize>, level: usize, text: &mut String) {
    for (step, (_, line)) in
        node.lines.iter().enumerate().filter(|(step, line)| line.0 == parent && node.steps.is_used(*step))
    {
        *text += &format!("{}{line}\n", "  ".repeat(level));
        explain_steps(node, Some(step), level + 1, text);
    }
}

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
