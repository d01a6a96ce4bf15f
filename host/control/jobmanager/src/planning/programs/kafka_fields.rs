//! Lets a program read and write the keys and headers of Kafka records, through the connector's option `fields`.

use millrace_graph::{NativeConnector, StreamGraph, StreamNode};
use millrace_types::NodeId;
use serde_json::Value;

const KAFKA: &str = "kafka";

/// The field that tells a null key or value from an empty one.
const NULL_FIELD: &str = "null";

/// Returns the option `fields` of a node, which may be empty. Returns `None` unless the node is a Kafka connector.
pub(super) fn fields_of(graph: &StreamGraph, node: NodeId) -> Option<Vec<String>> {
    let connector = graph.nodes.get(node.0 as usize)?.kind.native_connector()?;
    if connector.connector != KAFKA {
        return None;
    }

    let options: Value = serde_json::from_str(&connector.options).ok()?;
    Some(serde_json::from_value(options["fields"].clone()).unwrap_or_default())
}

/// Completes a connector's `fields`, so that tombstones and records without a key pass through a program intact.
pub(super) fn keep_nulls(connector: &mut NativeConnector) {
    let Ok(mut options) = serde_json::from_str::<Value>(&connector.options) else { return };
    let Some(fields) = options.get_mut("fields").and_then(Value::as_array_mut) else { return };

    if connector.connector == KAFKA && !fields.is_empty() && !fields.iter().any(|field| field == NULL_FIELD) {
        fields.push(NULL_FIELD.into());
        connector.options = options.to_string();
    }
}

/// Returns whether the adapter has built a node for a program that is not a SQL function.
fn is_program_step(node: &StreamNode) -> bool {
    let step = node.kind.guest_code().and_then(|code| serde_json::from_str::<Value>(&code.config).ok());
    step.is_some_and(|step| step["firstNode"].is_number() && step["function"] == "")
}

/// Returns a warning if a program reads a topic, and writes records without keys to another one.
pub(crate) fn warning_of_lost_keys(graph: &StreamGraph) -> Option<String> {
    let is_program = |node: NodeId| graph.nodes.get(node.0 as usize).is_some_and(is_program_step);
    let lacks_key = |node| fields_of(graph, node).is_some_and(|fields| !fields.iter().any(|field| field == "key"));

    let reads_topic = graph.edges.iter().any(|edge| fields_of(graph, edge.source).is_some() && is_program(edge.target));
    let writes_no_keys = graph.edges.iter().any(|edge| lacks_key(edge.target) && is_program(edge.source));
    if !reads_topic || !writes_no_keys {
        return None;
    }

    let warning = "the output topic gets records without keys, so it cannot be compacted, and the records of an input \
        key may lose their order. To keep keys and headers, add --from-option fields=key,value,headers --to-option \
        fields=key,value,headers. The program then reads and writes JSON objects with those members";
    Some(warning.to_owned())
}
