//! Builds the StreamGraph, and opens instances that run some of its nodes.

use std::cell::RefCell;
use std::rc::Rc;

use crate::args::Args;
use crate::definition::Definition;
use crate::definition::finish::finish;
use crate::environment::Environment;
use crate::error::{Error, Result};
use crate::graph::StreamGraph;
use crate::host::Host;
use crate::offered::Offered;
use crate::runtime::{Instance, OpenContext};

/// A built application: its graph and the code of its nodes.
pub struct Program {
    graph: StreamGraph,
    definition: Definition,
    offered: Vec<Offered>,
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
        let environment = Environment::new(Rc::clone(&definition));
        builder(&environment, &args)?;
        let offered = environment.into_offered();
        // A component that only offers operators gets the arguments of the application that uses them.
        if !definition.borrow().nodes.is_empty() {
            args.finish()?;
        }
        // Streams that the builder has stored elsewhere would still hold the definition.
        let mut definition = match Rc::try_unwrap(definition) {
            Ok(definition) => definition.into_inner(),
            Err(_) => return Err(Error::msg("a stream outlives the builder; do not keep streams after it returns")),
        };
        let offers_nothing = offered.is_empty() && definition.connectors.len() == 0;
        if definition.nodes.is_empty() && offers_nothing && definition.errors.is_empty() {
            return Err(Error::msg("the builder has added no source; begin with env.from_source(…)"));
        }
        for (node, complete) in std::mem::take(&mut definition.completions) {
            complete(&mut definition, node);
        }
        definition.follow_readers();
        let own = finish(&definition)?;
        let graph = if own.nodes.is_empty() { Offered::describe(&offered)? } else { own };
        Ok(Self { graph, definition, offered })
    }

    /// Runs a builder that describes its application if it is asked to: see [`crate::raw::describe`].
    #[doc(hidden)]
    pub fn describe(builder: impl FnOnce(&Environment, &Args) -> Result<()>, args: &[String]) -> Result<String> {
        let definition = Rc::new(RefCell::new(Definition { wants_description: true, ..Definition::new(1) }));
        builder(&Environment::new(Rc::clone(&definition)), &Args::new(args))?;
        definition.borrow_mut().description.take().ok_or_else(|| Error::msg("the application has no description"))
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

    #[cfg(target_arch = "wasm32")]
    pub(crate) fn connectors(&self) -> &crate::custom::opened::Factories {
        &self.definition.connectors
    }

    /// Opens an instance of the nodes that `context` names.
    pub fn open(self, host: Rc<dyn Host>, context: &OpenContext) -> Result<Instance> {
        Instance::open(self.definition.nodes, &self.graph, host, context)
    }

    /// Removes and returns an operator for other components.
    pub(crate) fn take_offered(&mut self, name: &str) -> Result<Offered> {
        let offered = &mut self.offered;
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
