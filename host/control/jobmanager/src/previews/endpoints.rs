//! The connectors of a graph, which a test replaces by lists of records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_formats::typed::{Chunk, Kind, RowType};
use millrace_graph::{DEAD_LETTER_PORT, Format, JobGraph, NodeKind, StreamNode};
use millrace_inspect::{Format as ShownFormat, show_record};
use millrace_types::NodeId;
use serde_json::Value;

use super::kafka_fields::KafkaFields;
use crate::in_memory::specs::all_edges;

#[derive(Clone)]
pub(super) struct Endpoint {
    pub id: NodeId,
    pub node: StreamNode,
    /// The node's name, or its uid if that name is not unique.
    pub name: String,
    pub format: Format,
    /// Set if its records are whole Kafka records.
    pub kafka: Option<KafkaFields>,
}

impl Endpoint {
    /// Returns a record as text, or as hexadecimal digits if it is binary. A chunk of columns gives each of its rows as JSON.
    pub fn texts_of(&self, payload: &[u8]) -> Box<dyn Iterator<Item = String>> {
        if let Some(chunk) = decode_chunk(payload) {
            return Box::new((0..chunk.len()).map(move |row| {
                let mut json = Vec::new();
                chunk.put_json(row, &mut json);
                String::from_utf8_lossy(&json).into_owned()
            }));
        }

        let format = match self.format {
            Format::Raw | Format::Json => ShownFormat::Raw,
            Format::Fields => ShownFormat::Fields,
            Format::Msgpack => ShownFormat::Msgpack,
            Format::Internal => ShownFormat::Internal,
        };
        let as_object = self.kafka.as_ref().and_then(|kafka| kafka.show(payload));
        Box::new(std::iter::once(as_object.unwrap_or_else(|| show_record(&[], payload, format, false).text)))
    }

    /// Returns the names of the options in which another version's endpoint differs.
    pub fn changed_options(&self, other: &Self) -> Vec<String> {
        let options_of = |endpoint: &Self| {
            let connector = endpoint.node.kind.native_connector()?;
            let mut options: BTreeMap<String, Value> = serde_json::from_str(&connector.options).ok()?;
            options.insert("connector".to_owned(), connector.connector.as_str().into());
            Some(options)
        };

        let [own, other] = [self, other].map(|endpoint| options_of(endpoint).unwrap_or_default());
        let names: BTreeSet<_> = own.keys().chain(other.keys()).collect();
        names.into_iter().filter(|name| own.get(*name) != other.get(*name)).cloned().collect()
    }
}

fn decode_chunk(payload: &[u8]) -> Option<Chunk> {
    Chunk::rows_of(payload)?;

    // A chunk contains its schema. The expected one would only save parsing it.
    let expected = RowType::new([("unknown".to_owned(), Kind::Boolean.nullable())]).ok()?;
    Chunk::decode(payload, &Arc::new(expected)).ok()
}

/// Returns the sources that can be given records. The records of others have a type that only their code knows.
pub(super) fn sources(graph: &JobGraph) -> Vec<Endpoint> {
    let edges = all_edges(graph);
    endpoints(graph, |id, node| match node.kind {
        NodeKind::NativeSource(_) => edges.iter().find(|edge| edge.source == id).map(|edge| edge.format),
        _ => None,
    })
}

/// Returns the application's sinks, and its lookups, at which records end too.
pub(super) fn sinks(graph: &JobGraph) -> Vec<Endpoint> {
    let edges = all_edges(graph);
    endpoints(graph, |id, node| {
        let connector = node.kind.native_connector()?;
        if connector.committed_sink().is_some() || connector.stored_sink().is_some() {
            return None;
        }
        edges.iter().find(|edge| edge.target == id && edge.source_port != DEAD_LETTER_PORT).map(|edge| edge.format)
    })
}

fn endpoints(graph: &JobGraph, format_of: impl Fn(NodeId, &StreamNode) -> Option<Format>) -> Vec<Endpoint> {
    let mut found = Vec::new();
    for (id, node) in graph.vertices.iter().flat_map(|vertex| &vertex.nodes) {
        if let Some(format) = format_of(*id, node) {
            let kafka = node.kind.native_connector().filter(|_| format == Format::Fields).and_then(KafkaFields::of);
            found.push(Endpoint { id: *id, node: node.clone(), name: node.name.clone(), format, kafka });
        }
    }

    let names: Vec<String> = found.iter().map(|endpoint| endpoint.name.clone()).collect();
    for endpoint in &mut found {
        if names.iter().filter(|name| **name == endpoint.name).count() > 1 {
            endpoint.name.clone_from(&endpoint.node.uid);
        }
    }
    found
}

/// For each endpoint of the running version, returns the position of the same one in the new version.
pub(super) fn counterparts(old: &[Endpoint], new: &[Endpoint]) -> Vec<Option<usize>> {
    if old.len() == 1 && new.len() == 1 {
        return vec![Some(0)];
    }

    // Uids come last, because generated ones change with the operators around them.
    let criteria: [fn(&Endpoint, &Endpoint) -> bool; 4] = [
        |old, new| old.node.kind == new.node.kind && old.name == new.name,
        |old, new| old.node.kind == new.node.kind,
        |old, new| old.name == new.name,
        |old, new| old.node.uid == new.node.uid,
    ];

    let mut found = vec![None; old.len()];
    for is_same in criteria {
        for (position, endpoint) in old.iter().enumerate() {
            if found[position].is_none() {
                found[position] = (0..new.len()).find(|at| is_same(endpoint, &new[*at]) && !found.contains(&Some(*at)));
            }
        }
    }
    found
}
