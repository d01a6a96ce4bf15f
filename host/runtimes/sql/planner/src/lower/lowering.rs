//! Adds the nodes of one statement to the graph.

use std::rc::Rc;

use millrace::graph::{Format, NodeKind};
use sql_operators::STATE_VERSION;
use sql_operators::keyed::{Factory, Head, SumOverflow};
use sql_operators::relay::Relay;
use sql_operators::steps::Step;
use sql_scalar::{COUNTED, Expr, ExprKind, Settings, Type};
use sql_syntax::Position;
use sql_tables::Remote;

use super::changes::{Changes, Replay, Sender};
use super::encoding::{Digest, Encode, digest};
use super::flow::{Field, Flow, Tail};
use super::graph::{Code, Graph, SharingKey, own_kind};
use crate::catalog::Catalog;
use crate::plan::Window;
use crate::session::Session;

pub(crate) struct Lowering<'a> {
    pub graph: &'a mut Graph,
    pub session: &'a Session,
    pub catalog: &'a Catalog,
    /// Whether the statement copies a table's changes to a sink that applies them by the same key.
    pub copies_upserts: bool,
    /// Whether the rows that are being lowered go to an operator with state.
    pub feeds_state: bool,
}

/// An operator with state.
pub(super) struct Stateful<'a> {
    pub name: &'a str,
    pub details: String,
    /// All that its state and its output depend on, besides its inputs.
    pub parameters: &'a dyn Encode,
    pub inputs: Vec<(&'a Flow, Step)>,
    pub factory: Factory,
    /// Whether the time to live applies. It does not where time itself removes the state.
    pub expires: bool,
    pub fields: Vec<Field>,
    pub updates: Option<Position>,
}

impl<'a> Lowering<'a> {
    pub fn new(graph: &'a mut Graph, session: &'a Session, catalog: &'a Catalog) -> Self {
        Self { graph, session, catalog, copies_upserts: false, feeds_state: false }
    }

    /// Adds an operator whose results are wrong unless it gets all changes of its inputs from their beginning.
    pub(super) fn stateful(&mut self, operator: Stateful<'_>) -> Flow {
        let origins: Vec<usize> = operator.inputs.iter().flat_map(|(flow, _)| flow.changes.origins.clone()).collect();
        let flow = self.add_stateful(operator);
        self.graph.require_all_changes(flow.tails[0].node, &origins);
        flow
    }

    /// Adds an operator that may begin at any time.
    pub(super) fn add_stateful(&mut self, operator: Stateful<'_>) -> Flow {
        let Stateful { name, details, parameters, inputs, factory, expires, fields, updates } = operator;
        let key = |port: &Step| port.key().map(<[usize]>::to_vec);
        let sources: Vec<_> = inputs.iter().map(|(flow, port)| (flow.digest(), key(port))).collect();
        let content = digest(&(name, parameters, sources));
        let ttl_ms = self.session.ttl_ms.filter(|_| expires);
        let cache_bytes = self.session.cache_bytes;
        let sum_overflow = self.sum_overflow();
        let node = self.find_or_add(self.sharing_key(content), &|graph| {
            let fingerprint = format!("sql-{STATE_VERSION}-{content:032x}");
            // If idleness passed through here, the first subtask to wake up would make the results of the others late. An
            // operator with a watermark of its own is never idle.
            let head = Head {
                factory: factory.clone(),
                fingerprint,
                ttl_ms,
                cache_bytes,
                watermark_delay_ms: Some(0),
                is_unbatched: false,
                sum_overflow,
            };
            let is_single = inputs.iter().any(|(flow, port)| matches!(port, Step::Forward) && graph.is_single(flow));
            let is_merging =
                inputs.iter().filter(|(_, port)| key(port).is_some()).map(|(flow, _)| flow.tails.len()).sum::<usize>()
                    > 1;
            let held = |(flow, port): &(&Flow, Step)| {
                if is_merging { merged(graph, flow, port, content) } else { Flow::clone(flow) }
            };
            let flows: Vec<Flow> = inputs.iter().map(held).collect();
            let node = graph.add(name, content, &format!("{name} {details}"), own_kind(), Code::Keyed(head), is_single);
            graph.nodes[node].node.generates_watermarks = true;
            graph.nodes[node].steps.passes_unchanged = ttl_ms.is_some();
            for (input, (flow, (_, port))) in flows.iter().zip(&inputs).enumerate() {
                graph.connect(
                    flow,
                    port,
                    node,
                    input,
                    if matches!(port, Step::Forward) { Format::Raw } else { Format::Internal },
                );
            }
            node
        });
        let changes = updates.map(|_| Changes { sender: Sender::State, replay: Replay::Unknown, origins: vec![node] });
        Flow { updates, changes: changes.unwrap_or_default(), ..Flow::of_head(node, fields, content) }.derived(content)
    }

    /// Passes a flow through an operator that leaves its rows as they should be. The uids of later operators stay the same.
    pub(super) fn transparent(&mut self, name: &str, flow: Flow, port: &Step, factory: &Factory) -> Flow {
        let key = port.key().unwrap_or_default();
        let content = digest(&(name, flow.digest(), key));
        let ttl_ms = self.session.ttl_ms;
        let cache_bytes = self.session.cache_bytes;
        let node = self.find_or_add(self.sharing_key(content), &|graph| {
            let fingerprint = format!("sql-{STATE_VERSION}-{content:032x}");
            let head = Head {
                factory: factory.clone(),
                fingerprint,
                ttl_ms,
                cache_bytes,
                watermark_delay_ms: None,
                is_unbatched: false,
                sum_overflow: SumOverflow::default(),
            };
            let title = if key.is_empty() {
                name.to_owned()
            } else {
                format!("{name} by ({})", flow.names(key.iter().copied()))
            };
            let node = graph.add(name, content, &title, own_kind(), Code::Keyed(head), graph.is_single(&flow));
            graph.nodes[node].is_transparent = true;
            graph.nodes[node].is_watching = flow.tails.iter().any(|tail| graph.nodes[tail.node].is_watching);
            graph.nodes[node].steps.passes_unchanged = ttl_ms.is_some();
            graph.connect(
                &flow,
                port,
                node,
                0,
                if matches!(port, Step::Forward) { Format::Raw } else { Format::Internal },
            );
            node
        });
        Flow { tails: vec![Tail { node, step: None }], ..flow }
    }

    /// Holds back the watermark of an operator that emits rows later than their time.
    pub(super) fn delay_watermark(&mut self, flow: &Flow, delay_ms: i64) {
        let planned = &mut self.graph.nodes[flow.tails[0].node];
        if let Code::Keyed(head) = &mut planned.code
            && delay_ms > 0
        {
            head.watermark_delay_ms = Some(delay_ms);
        }
    }

    pub(super) fn sum_overflow(&self) -> SumOverflow {
        if self.session.wraps_sums {
            SumOverflow::Wrap
        } else if self.graph.has_endless_source {
            SumOverflow::Fail
        } else {
            SumOverflow::FailAtEnd
        }
    }

    fn sharing_key(&self, content: Digest) -> SharingKey {
        SharingKey { content, ttl_ms: self.session.ttl_ms, wraps_sums: self.session.wraps_sums, remote: None }
    }

    /// Returns the node with this key. Calls `add` to create it if no other part of the script has done so.
    pub(super) fn find_or_add(&mut self, key: SharingKey, add: &dyn Fn(&mut Graph) -> usize) -> usize {
        if let Some((_, node)) = self.graph.shared.iter().find(|(known, _)| *known == key) {
            return *node;
        }

        let node = add(self.graph);
        self.graph.shared.push((key, node));
        node
    }

    /// Sends the arguments in a flow's last column to a function or a look-up, and replaces them with the result.
    pub(super) fn remote(
        &mut self,
        mut flow: Flow,
        remote: &Remote,
        name: &str,
        target: &dyn Encode,
        result: &Type,
    ) -> Flow {
        let is_lookup = matches!(remote.kind, NodeKind::NativeOperator(_));
        // On an edge of JSON, JavaScript would round large integers before the function's wrapper sees them.
        let (label, format) = if is_lookup { ("Lookup", Format::Json) } else { ("Call", Format::Raw) };
        let content = digest(&(name, target, result.to_string(), flow.digest()));
        let key = SharingKey { remote: Some(remote.kind.clone()), ..self.sharing_key(content) };
        let node = self.find_or_add(key, &|graph| {
            let is_single = graph.is_single(&flow);
            let asked =
                graph.add(label, content, &format!("{label} {name}"), remote.kind.clone(), Code::Foreign, is_single);
            graph.connect(&flow, &Step::Request { codec: remote.codec.clone(), is_lookup }, asked, 0, format);
            graph.connect_decoder(asked, format);
            graph.add(
                "result",
                content,
                &format!("Result of {name}"),
                own_kind(),
                Code::Responses(remote.codec.clone()),
                is_single,
            )
        });
        self.graph.nodes[node].may_idle = self.graph.nodes[node - 1].may_idle;
        self.graph.nodes[node].is_watching = flow.tails.iter().any(|tail| self.graph.nodes[tail.node].is_watching);
        flow.tails = vec![Tail { node, step: None }];
        if let Some(last) = flow.fields.last_mut() {
            *last = Field {
                name: format!("{name}(…)"),
                ty: result.clone(),
                digest: digest(&(name, target, result.to_string(), last.digest)),
            };
        }
        flow
    }

    /// The digest does not depend on names, nor on how the expression is spread over steps.
    pub(super) fn digest_of(&self, expr: &Expr, fields: &[Field]) -> Digest {
        match &expr.kind {
            ExprKind::Column(column) => fields[*column].digest,
            ExprKind::Literal(value) => digest(&(value, expr.ty.to_string())),
            ExprKind::Call(name, arguments) if &**name == COUNTED => self.digest_of(&arguments[0], fields),
            ExprKind::Call(name, arguments) => {
                let arguments: Vec<_> = arguments.iter().map(|argument| self.digest_of(argument, fields)).collect();
                digest(&(name, arguments, expr.ty.to_string(), self.session.settings.zone_name()))
            }
        }
    }

    pub(super) fn zone_of(&self, window: Window) -> Settings {
        if window.is_zoned { self.session.settings.clone() } else { Settings::default() }
    }
}

/// Prepares an input of a join or a union, which may be idle only if its table's timeout says so. A watched folder
/// is also idle between its files, so its rows go through a relay.
fn merged(graph: &mut Graph, flow: &Flow, port: &Step, reader: Digest) -> Flow {
    // A relay cannot merge partial aggregates, so its input is not aggregated.
    let port = &port.key().map_or_else(|| port.clone(), |key| Step::Hash(key.to_vec()));
    let mut held = flow.clone();
    for tail in &mut held.tails {
        graph.allow_idleness(tail.node);
        if graph.nodes[tail.node].is_watching {
            let factory: Factory = Rc::new(|_| Ok(Box::new(Relay)));
            let head = Head {
                factory,
                fingerprint: format!("sql-{STATE_VERSION}"),
                ttl_ms: None,
                cache_bytes: None,
                watermark_delay_ms: Some(0),
                is_unbatched: false,
                sum_overflow: SumOverflow::default(),
            };
            let node = graph.add("relay", reader, "HoldWatermark", own_kind(), Code::Keyed(head), false);
            graph.nodes[node].node.generates_watermarks = true;
            graph.connect(&Flow { tails: vec![*tail], ..flow.clone() }, port, node, 0, Format::Internal);
            *tail = Tail { node, step: None };
        }
    }
    held
}
