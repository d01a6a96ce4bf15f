//! Replaces each node that names a program by the operators that the program adapter builds for it.
//!
//! Invariant: the graph's other nodes keep their ids and ports, because their own builder does not know of the change. A
//! step's first operator takes the id of the replaced node, and the others are appended.

use std::collections::{BTreeMap, BTreeSet};

use millrace_graph::{Chaining, Format, GuestCode, NodeKind, Partitioning, StreamEdge, StreamGraph, StreamNode};
use millrace_sandbox::{CompiledComponent, CompiledProgram, Sandbox};
use millrace_types::{Failure, FailureKind, NodeId};
use serde_json::json;

use super::kafka_fields::fields_of;
use crate::planning::arguments::split_arguments;

/// The names of SQL functions that go through stdin and stdout. Any other name is a numeric export.
const SQL_CONVENTIONS: [&str; 3] = ["lines", "scalar", "table"];

/// The sinks in whose output a line feed ends a record.
const LINE_SINKS: [&str; 4] = ["file", "stream", "collect", "print"];

/// How many of a module's exports an error lists.
const LISTED_EXPORTS_MAX: usize = 20;

fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(FailureKind::InvalidApplication, message)
}

/// Expands the nodes of `programs`. `entry` is the component of nodes that name none.
pub(crate) async fn expand(
    sandbox: &Sandbox,
    graph: &mut StreamGraph,
    programs: &BTreeMap<String, CompiledComponent>,
    entry: Option<&str>,
) -> Result<(), Failure> {
    for (id, node) in (0..).map(NodeId).zip(graph.nodes.clone()) {
        let Some(code) = node.kind.guest_code() else { continue };
        let name = code.component.as_deref().or(entry).unwrap_or_default();
        let Some(adapter) = programs.get(name) else { continue };
        let Some(program) = adapter.program() else { continue };

        let step =
            describe_step(graph, (id, &node), code, program).map_err(|failure| failure.in_operator(&node.name))?;
        let operators = sandbox.build_graph(adapter, &adapter.builder_args(&[], [step.as_str()]), 1).await;
        let operators = operators.map_err(|error| Failure::from(error).in_operator(&node.name))?;

        let code = GuestCode { component: Some(name.to_owned()), function: String::new(), config: step };
        splice(graph, (id, &node), &code, &operators);
    }

    separate_steps(graph, programs);
    Ok(())
}

/// Unchains consecutive steps of one program. They would share an instance, and the host routes no records within one.
fn separate_steps(graph: &mut StreamGraph, programs: &BTreeMap<String, CompiledComponent>) {
    for edge in graph.edges.iter().filter(|edge| edge.format != Format::Internal) {
        let component_of = |node: NodeId| graph.nodes.get(node.0 as usize)?.kind.guest_code()?.component.as_ref();
        let program = component_of(edge.target).filter(|name| programs.contains_key(*name));
        if program.is_none() || program != component_of(edge.source) {
            continue;
        }

        let consumer = &mut graph.nodes[edge.target.0 as usize];
        if consumer.chaining == Chaining::Always {
            consumer.chaining = Chaining::Head;
        }
    }
}

/// Returns the JSON that `sdk/core/src/programs/step.rs` reads.
fn describe_step(
    graph: &StreamGraph,
    (id, node): (NodeId, &StreamNode),
    code: &GuestCode,
    program: &CompiledProgram,
) -> Result<String, Failure> {
    check_edges(graph, id)?;

    // SQL has no configuration, so its options follow the function's name.
    let (function, config) = code.function.split_once(' ').unwrap_or((&code.function, &code.config));
    check_function(program, function)?;
    let mut options = field_options(graph, id)?;
    options.extend(match serde_json::from_str::<Vec<String>>(config) {
        Ok(list) => list,
        Err(_) => split_arguments(config).map_err(invalid)?,
    });

    let accepts_failures = options.iter().take_while(|word| *word != "--").any(|word| word.starts_with("--ok-exit"));
    if accepts_failures && !program.has_exit_statuses() {
        return Err(invalid("--ok-exit would hide errors, because a component reports every failure as status 1")
            .with_remedy("compile the program for WASI preview 1, or make it exit with 0"));
    }

    let outputs = || graph.edges.iter().filter(|edge| edge.source == id);
    let mut sinks = outputs().filter_map(|edge| graph.nodes.get(edge.target.0 as usize)?.kind.native_connector());

    let step = json!({
        "name": code.component.as_ref().unwrap_or(&node.name),
        "uid": node.uid,
        "options": options,
        "function": function,
        "writesJson": outputs().any(|edge| edge.format == Format::Json),
        "writesLines": sinks.any(|sink| LINE_SINKS.contains(&sink.connector.as_str())),
        "hasWatermarks": follows_watermarks(graph, id),
        // Only a TaskManager of release 0.7 reads this, and takes its absence for false.
        "hasTmpAndZones": true,
        "firstNode": id.0,
        "secondNode": graph.nodes.len(),
    });
    Ok(step.to_string())
}

fn check_edges(graph: &StreamGraph, id: NodeId) -> Result<(), Failure> {
    if !graph.edges.iter().any(|edge| edge.target == id) {
        return Err(invalid("a WASI program needs an input, and cannot be a source"));
    }

    for edge in graph.edges.iter().filter(|edge| edge.source == id || edge.target == id) {
        let port = if edge.source == id { edge.source_port } else { edge.target_port };
        if port != 0 {
            return Err(invalid("a WASI program has one input and one output").with_remedy("use port 0"));
        }
        if !matches!(edge.format, Format::Raw | Format::Json) && kafka_fields(graph, id, edge).is_empty() {
            return Err(invalid(format!("a WASI program takes text or JSON, not the format {:?}", edge.format))
                .with_remedy("use raw or json records. To read a CSV file as JSON, set its option `schema`"));
        }
    }
    Ok(())
}

/// Returns the `fields` of the Kafka connector at the other end of a program's edge.
fn kafka_fields(graph: &StreamGraph, id: NodeId, edge: &StreamEdge) -> Vec<String> {
    let other = if edge.source == id { edge.target } else { edge.source };
    fields_of(graph, other).unwrap_or_default()
}

/// Returns the options that name those fields. As fields of the step, an older adapter would silently ignore them.
fn field_options(graph: &StreamGraph, id: NodeId) -> Result<Vec<String>, Failure> {
    let mut options = Vec::new();
    for (option, is_input) in [("--input-fields", true), ("--output-fields", false)] {
        let edges = graph.edges.iter().filter(|edge| id == if is_input { edge.target } else { edge.source });
        let lists: BTreeSet<String> = edges.map(|edge| kafka_fields(graph, id, edge).join(",")).collect();
        if lists.len() > 1 {
            return Err(invalid("the connectors on one side of a WASI program have different `fields`")
                .with_remedy("give them the same list, or use the program once for each"));
        }
        options.extend(lists.iter().filter(|list| !list.is_empty()).map(|list| format!("{option}={list}")));
    }
    Ok(options)
}

fn check_function(program: &CompiledProgram, function: &str) -> Result<(), Failure> {
    let mut exports = program.numeric_exports();
    let uses_stdin = function.is_empty() || SQL_CONVENTIONS.contains(&function);

    if uses_stdin && program.is_library() {
        return Err(invalid("the module is a library: it has no `_start` and does not read stdin")
            .with_remedy("compile it as a WASI command, or call a numeric export with SQL's CREATE FUNCTION"));
    }
    if uses_stdin || exports.contains(&function) {
        return Ok(());
    }

    exports.truncate(LISTED_EXPORTS_MAX);
    if !program.is_library() {
        exports.extend(SQL_CONVENTIONS);
    }
    Err(invalid(format!("the program exports no function \"{function}\" that takes numbers and returns one"))
        .with_remedy(format!("use one of these names: {}", exports.join(", "))))
}

/// Returns whether a node upstream of `id` generates watermarks.
fn follows_watermarks(graph: &StreamGraph, id: NodeId) -> bool {
    let mut upstream = BTreeSet::new();
    let mut unvisited = vec![id];
    while let Some(node) = unvisited.pop() {
        let inputs = graph.edges.iter().filter(|edge| edge.target == node);
        unvisited.extend(inputs.map(|edge| edge.source).filter(|source| upstream.insert(*source)));
    }

    upstream.iter().filter_map(|node| graph.nodes.get(node.0 as usize)).any(|node| node.generates_watermarks)
}

/// Copies a step's operators into the graph. They form a line, and already have their final ids.
fn splice(graph: &mut StreamGraph, (id, replaced): (NodeId, &StreamNode), code: &GuestCode, step: &StreamGraph) {
    let is_operator =
        |node: NodeId| step.nodes.get(node.0 as usize).is_some_and(|node| node.kind.guest_code().is_some());
    let inner_edges = step.edges.iter().filter(|edge| is_operator(edge.source) && is_operator(edge.target));
    let first_keyed = inner_edges.clone().find(|edge| edge.partitioning == Partitioning::Hash).map(|edge| edge.target);
    let last = inner_edges.clone().map(|edge| edge.target).max().unwrap_or(id);

    let producer = if first_keyed.is_some() { forward_only_input(graph, id) } else { None };
    for edge in graph.edges.iter_mut().filter(|edge| edge.source == id) {
        edge.source = last;
    }
    graph.edges.extend(inner_edges.cloned());

    for (operator_id, operator) in (0..).map(NodeId).zip(&step.nodes).filter(|(node, _)| is_operator(*node)) {
        let placed_like = match &producer {
            Some(producer) if first_keyed.is_some_and(|keyed| operator_id < keyed) => producer,
            _ => replaced,
        };
        let node = StreamNode {
            kind: NodeKind::Operator(code.clone()),
            name: if operator_id == last { replaced.name.clone() } else { operator.name.clone() },
            parallelism: placed_like.parallelism,
            max_parallelism: placed_like.max_parallelism,
            slot_sharing_group: placed_like.slot_sharing_group.clone(),
            chaining: if id == last { replaced.chaining } else { operator.chaining },
            ..operator.clone()
        };

        if operator_id == id {
            graph.nodes[id.0 as usize] = node;
        } else {
            graph.nodes.push(node);
        }
    }
}

/// If a keyed step has one input, makes it a forward edge and returns its producer. Any other partitioning before the key
/// exchange would let the records of a key overtake each other.
fn forward_only_input(graph: &mut StreamGraph, id: NodeId) -> Option<StreamNode> {
    let mut inputs = graph.edges.iter_mut().filter(|edge| edge.target == id);
    let (Some(input), None) = (inputs.next(), inputs.next()) else { return None };

    input.partitioning = Partitioning::Forward;
    graph.nodes.get(input.source.0 as usize).cloned()
}
