//! A component may offer operators to an application in another component. This module checks the names and formats of
//! those operators before a job starts.

use std::collections::BTreeSet;

use millrace_graph::{Format, GuestCode, NodeKind, StreamGraph};
use millrace_types::{Failure, FailureKind, NodeId};

/// The connector that stands for the application in a component's description of its operators. No real connector has
/// this name.
const APPLICATION: &str = "component";

/// Returns whether a graph describes the operators that its component offers. A component that is an application itself
/// returns its own graph, which does not describe them.
fn is_description(graph: &StreamGraph) -> bool {
    graph
        .nodes
        .iter()
        .any(|node| matches!(&node.kind, NodeKind::NativeSource(source) if source.connector == APPLICATION))
}

/// Returns the guest operators of a graph, with their nodes.
fn operators(graph: &StreamGraph) -> impl Iterator<Item = (NodeId, &GuestCode)> {
    graph.nodes.iter().zip(0..).filter_map(|(node, id)| match &node.kind {
        NodeKind::Operator(code) => Some((NodeId(id), code)),
        _ => None,
    })
}

/// Returns the other components that an application uses.
pub(crate) fn used(graph: &StreamGraph) -> BTreeSet<&str> {
    operators(graph).filter_map(|(_, code)| code.component.as_deref()).collect()
}

/// Returns the formats of a node's input and output.
fn formats(graph: &StreamGraph, node: NodeId) -> [Option<Format>; 2] {
    let gets = graph.edges.iter().find(|edge| edge.target == node);
    let emits = graph.edges.iter().find(|edge| edge.source == node);
    [gets, emits].map(|edge| edge.map(|edge| edge.format))
}

/// Checks how a graph uses a component against `offered`, the graph in which that component describes its operators
/// (see `program.build` in `sdk/wit`). Components without such a description are checked when they run.
pub(crate) fn check(graph: &StreamGraph, component: &str, offered: &StreamGraph) -> Result<(), Failure> {
    if !is_description(offered) {
        return Ok(());
    }
    let offers: Vec<_> = operators(offered).collect();
    for (node, code) in operators(graph).filter(|(_, code)| code.component.as_deref() == Some(component)) {
        let refused = |message: String| {
            Failure::new(FailureKind::InvalidApplication, message).in_operator(&graph.nodes[node.0 as usize].name)
        };
        // An empty name means the component's only operator.
        let mut meant = offers.iter().filter(|(_, offer)| code.function.is_empty() || offer.function == code.function);
        let (Some((offer, _)), None) = (meant.next(), meant.next()) else {
            let names: Vec<&str> = offers.iter().map(|(_, offer)| offer.function.as_str()).collect();
            let message = format!("the component \"{component}\" has no operator \"{}\"", code.function);
            return Err(refused(message).with_remedy(format!("use one that it offers: {}", names.join(", "))));
        };
        let wanted = formats(graph, node).into_iter();
        let offered = formats(offered, *offer);
        for (way, (wanted, offered)) in ["takes", "returns"].into_iter().zip(wanted.zip(offered)) {
            if let (Some(wanted), Some(offered)) = (wanted, offered)
                && wanted != offered
            {
                let message = format!(
                    "the component \"{component}\" {way} records in the format {offered:?}, but the application uses \
                     {wanted:?}"
                );
                return Err(
                    refused(message).with_remedy("use the same format in `via` and where the operator is offered")
                );
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use serde_json::json;

    use super::*;

    /// Returns a graph that sends records through an operator, with one format for its input and one for its output.
    fn through(connector: &str, code: &serde_json::Value, [there, back]: [&str; 2]) -> StreamGraph {
        let native = json!({"connector": connector, "options": "{}"});
        let edge = |source: u32, format: &str| json!({"source": source, "target": source + 1, "partitioning": "forward", "format": format});
        serde_json::from_value(json!({
            "name": "through",
            "nodes": [
                {"uid": "in", "name": "In", "kind": {"native-source": native}},
                {"uid": "score", "name": "Score", "kind": {"operator": code}},
                {"uid": "out", "name": "Out", "kind": {"native-sink": native}},
            ],
            "edges": [edge(0, there), edge(1, back)],
        }))
        .unwrap()
    }

    #[test]
    fn names_and_formats_have_to_be_those_that_are_offered() {
        let offered = through(APPLICATION, &json!({"function": "score"}), ["json", "json"]);
        let refused = |function: &str, formats: [&str; 2]| {
            let graph = through("file", &json!({"component": "scores", "function": function}), formats);
            assert_eq!(used(&graph), BTreeSet::from(["scores"]));
            check(&graph, "scores", &offered).err().map(|failure| failure.to_string())
        };
        assert_eq!(refused("score", ["json", "json"]), None);
        assert_eq!(refused("", ["json", "json"]), None);
        let unknown = refused("scroe", ["json", "json"]).unwrap();
        assert!(unknown.contains("has no operator \"scroe\"") && unknown.contains("offers: score"), "{unknown}");
        let format = refused("score", ["msgpack", "json"]).unwrap();
        assert!(format.contains("takes records in the format Json, but the application uses Msgpack"), "{format}");
        let format = refused("score", ["json", "raw"]).unwrap();
        assert!(format.contains("returns records in the format Json, but the application uses Raw"), "{format}");
    }

    #[test]
    fn a_component_that_describes_nothing_is_not_judged() {
        let graph = through("file", &json!({"component": "scores", "function": "any"}), ["json", "json"]);
        let application = through("file", &json!({"function": "its own"}), ["raw", "raw"]);
        check(&graph, "scores", &application).unwrap();
        let silent = StreamGraph { nodes: Vec::new(), edges: Vec::new(), ..graph.clone() };
        check(&graph, "scores", &silent).unwrap();
    }
}
