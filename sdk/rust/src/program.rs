//! Builds the StreamGraph, and opens instances that run some of its nodes.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use crate::args::Args;
use crate::definition::Definition;
use crate::environment::Environment;
use crate::error::{Error, Result};
use crate::graph::{Edge, Node, Partitioning, StreamGraph};
use crate::host::Host;
use crate::offered::Offered;
use crate::runtime::{Instance, OpenContext};

/// Maximum number of nodes in a graph, far more than a practical job needs.
const NODES_MAX: usize = 10_000;

/// A built application: its graph and the code of its nodes.
pub struct Program {
    graph: StreamGraph,
    definition: Definition,
}

impl Program {
    /// Runs the builder. The same builder, arguments and parallelism give the same program.
    pub fn build(
        builder: impl FnOnce(&Environment, &Args) -> Result<()>,
        args: &[String],
        parallelism: u32,
    ) -> Result<Self> {
        let definition = Rc::new(RefCell::new(Definition::new(parallelism.max(1))));
        let args = Args::new(args);
        builder(&Environment::new(Rc::clone(&definition)), &args)?;
        // A component that only offers operators gets the arguments of the application that uses them.
        if !definition.borrow().nodes.is_empty() {
            args.finish()?;
        }
        // Streams that the builder has stored elsewhere would still hold the definition.
        let definition = match Rc::try_unwrap(definition) {
            Ok(definition) => definition.into_inner(),
            Err(_) => return Err(Error::msg("a stream outlives the builder; do not keep streams after it returns")),
        };
        if definition.nodes.is_empty() && definition.offered.is_empty() && definition.errors.is_empty() {
            return Err(Error::msg("the builder has added no source; begin with env.from_source(…)"));
        }
        let own = finish(&definition)?;
        let graph = if own.nodes.is_empty() { Offered::describe(&definition.offered)? } else { own };
        Ok(Self { graph, definition })
    }

    /// Returns the graph of the application, or of the operators that this component offers to others.
    pub fn graph(&self) -> &StreamGraph {
        &self.graph
    }

    /// Returns the splits of a source of this component.
    pub fn splits(&self, node: u32, parallelism: u32) -> Result<Vec<Vec<u8>>> {
        let source = self.definition.nodes.get(node as usize).and_then(|node| node.source.as_ref());
        match source {
            Some(source) => source.splits(parallelism),
            None => Err(Error::msg(format_args!("node {node} is not a source of this component"))),
        }
    }

    /// Opens an instance of the nodes that `context` names.
    pub fn open(self, host: Rc<dyn Host>, context: &OpenContext) -> Result<Instance> {
        Instance::open(self.definition.nodes, &self.graph, host, context)
    }

    /// Removes and returns an operator for other components.
    pub(crate) fn take_offered(&mut self, name: &str) -> Result<Offered> {
        let offered = &mut self.definition.offered;
        // An empty name means the only operator.
        let is_meant = |offered: &Offered| name.is_empty() || offered.name == name;
        let mut meant = offered.iter().enumerate().filter(|(_, offered)| is_meant(offered)).map(|(at, _)| at);
        if let (Some(at), None) = (meant.next(), meant.next()) {
            return Ok(offered.remove(at));
        }
        let names: Vec<&str> = offered.iter().map(|offered| offered.name.as_str()).collect();
        Err(Error::msg(format_args!("this component has no operator '{name}'; it offers: {}", names.join(", "))))
    }
}

/// Creates the graph from its definition.
pub(crate) fn finish(definition: &Definition) -> Result<StreamGraph> {
    if !definition.errors.is_empty() {
        return Err(Error::msg(definition.errors.join("; ")));
    }
    if definition.nodes.len() > NODES_MAX {
        return Err(Error::msg(format_args!("the graph has more than {NODES_MAX} nodes")));
    }
    let nodes: Vec<Node> = definition
        .nodes
        .iter()
        .enumerate()
        .map(|(position, node)| Node {
            uid: node.uid_at(position),
            name: node.name.clone(),
            kind: node.kind.clone(),
            parallelism: node.parallelism,
            max_parallelism: node.max_parallelism,
            slot_sharing_group: node.slot_sharing_group.clone(),
            chaining: node.chaining,
            generates_watermarks: node.generates_watermarks,
            periodic_watermarks: node.periodic_watermarks,
            idle_timeout_ms: node.idle_timeout_ms,
            alignment: node.alignment.clone(),
        })
        .collect();
    let mut seen: BTreeMap<&str, &str> = BTreeMap::new();
    for node in &nodes {
        if let Some(other) = seen.insert(&node.uid, &node.name) {
            let uid = &node.uid;
            let name = &node.name;
            return Err(Error::msg(format_args!("the operators '{other}' and '{name}' have the same uid '{uid}'")));
        }
    }
    let edges = (0..definition.edges.len()).map(|edge| resolve(definition, edge)).collect::<Result<_>>()?;
    let name = definition.name.clone().unwrap_or_else(|| "Millrace Streaming Job".to_owned());
    Ok(StreamGraph { name, nodes, edges })
}

/// Determines the partitioning of an edge, by Flink's rule.
fn resolve(definition: &Definition, edge: usize) -> Result<Edge> {
    let known = &definition.edges[edge];
    let mut edge = known.edge;
    let source = definition.parallelism_of(edge.source);
    let target = definition.parallelism_of(edge.target);
    if known.is_default {
        edge.partitioning = if source == target { Partitioning::Forward } else { Partitioning::Rebalance };
    } else if edge.partitioning == Partitioning::Forward && source != target {
        let name = |node: u32| definition.nodes[node as usize].name.clone();
        return Err(Error::msg(format_args!(
            "forward() from '{}' to '{}' needs equal parallelisms, not {source} and {target}",
            name(edge.source),
            name(edge.target)
        )));
    }
    Ok(edge)
}
