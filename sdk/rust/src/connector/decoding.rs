//! Keeps the decoding of a source's records in the source's task.
//!
//! Only there does the host know where a record came from, so only there can it name, skip or set aside a record that
//! does not fit the application's type. An operator that is chained to the source decodes its input itself. For all
//! other operators, an operator `Decode` is added to the source's chain. It comes after all nodes of the builder, since
//! default uids depend on the positions of nodes.
//!
//! Where that decoding is certain to check every line of a JSON file, the host need not check the lines first.

use serde_json::Value;

use crate::data::Data;
use crate::definition::{Definition, EdgeDef, MAIN_OUTPUT, NodeDef, PortKind};
use crate::format::{Decode, Internal};
use crate::graph::{Chaining, Format, NodeKind, Partitioning};
use crate::operator::stateless::Identity;
use crate::runtime::input::{InputFactory, plain_input};
use crate::runtime::port::plain_port;

/// Adds an operator that decodes a source's records for the readers in other tasks, if there are any.
pub(super) fn decode_at_source<T: Data, D: Decode<T>>(definition: &mut Definition, source: u32) {
    let is_moved = |known: &EdgeDef| {
        known.edge.source == source
            && definition.nodes[known.edge.target as usize].operator.is_some()
            && !is_chained(definition, known)
    };
    let moved: Vec<usize> = (0..definition.edges.len()).filter(|at| is_moved(&definition.edges[*at])).collect();
    if moved.is_empty() {
        return;
    }
    allow_one_chained(definition, source);
    let decoder = add_decoder::<T>(definition, source);
    let factory = plain_input::<T, D> as InputFactory<T>;
    let port = definition.input(decoder, 0, D::FORMAT, Some(Box::new(factory)));
    definition.add_edge((source, 0), (decoder, port), Some(Partitioning::Forward), D::FORMAT);

    let kind = PortKind::Plain(std::any::TypeId::of::<Internal>());
    let port = definition.port(decoder, MAIN_OUTPUT, kind, || Box::new(plain_port::<T, Internal>()));
    for at in moved {
        let mut edge = definition.edges[at].edge;
        // The reader keeps its first port, to which an unaligned checkpoint without the decoder may have records.
        let input = definition.nodes[edge.target as usize].inputs[edge.target_port as usize].input;
        let factory = plain_input::<T, Internal> as InputFactory<T>;
        edge.target_port = definition.input(edge.target, input, Format::Internal, Some(Box::new(factory)));
        (edge.source, edge.source_port, edge.format) = (decoder, port, Format::Internal);
        definition.edges[at].edge = edge;
    }
}

/// Turns off the host's check of a file source's JSON if only chained operators of this component read it.
pub(super) fn check_json_only_once(definition: &mut Definition, source: u32) {
    let mut readers = definition.edges.iter().filter(|known| known.edge.source == source).peekable();
    let decodes_at_source = |known: &EdgeDef| {
        definition.nodes[known.edge.target as usize].operator.is_some() && is_chained(definition, known)
    };
    if readers.peek().is_none() || !readers.all(decodes_at_source) {
        return;
    }

    let NodeKind::NativeSource(connector) = &mut definition.nodes[source as usize].kind else { return };
    let Ok(Value::Object(mut options)) = serde_json::from_str(&connector.options) else { return };
    // With `undecodable`, the source itself has to find the bad lines.
    if options.get("format").is_some_and(|format| format == "json-lines") && !options.contains_key("undecodable") {
        options.entry("unchecked").or_insert(Value::Bool(true));
        connector.options = Value::Object(options).to_string();
    }
}

/// Returns whether the host is certain to run both ends of an edge in one task.
fn is_chained(definition: &Definition, EdgeDef { edge, is_default }: &EdgeDef) -> bool {
    let source = &definition.nodes[edge.source as usize];
    let target = &definition.nodes[edge.target as usize];
    (*is_default || edge.partitioning == Partitioning::Forward)
        && definition.parallelism_of(edge.source) == definition.parallelism_of(edge.target)
        && definition.edges.iter().filter(|other| other.edge.target == edge.target).count() == 1
        && source.chaining != Chaining::Never
        && target.chaining == Chaining::Always
        && source.max_parallelism == target.max_parallelism
        && (target.slot_sharing_group.is_none() || target.slot_sharing_group == source.slot_sharing_group)
}

/// Lets the decoder join a source that is never chained. The source's readers stay in other tasks.
fn allow_one_chained(definition: &mut Definition, source: u32) {
    let Definition { nodes, edges, .. } = definition;
    if nodes[source as usize].chaining != Chaining::Never {
        return;
    }
    nodes[source as usize].chaining = Chaining::Head;
    for known in edges.iter().filter(|known| known.edge.source == source) {
        let chaining = &mut nodes[known.edge.target as usize].chaining;
        if *chaining == Chaining::Always {
            *chaining = Chaining::Head;
        }
    }
}

fn add_decoder<T: Data>(definition: &mut Definition, source: u32) -> u32 {
    let node = NodeDef::operator(
        "decode",
        "Decode",
        Box::new(|assembly| {
            let output = assembly.output::<T>()?;
            assembly.accept::<T>(0, Box::new(Identity { output }))
        }),
    );
    let of = &definition.nodes[source as usize];
    let uid = Some(format!("{}-decode", of.uid_at(source as usize)));
    let node = NodeDef { uid, parallelism: of.parallelism, max_parallelism: of.max_parallelism, ..node };
    definition.add_node(node)
}
