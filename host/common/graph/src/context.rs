//! The context for validating a StreamGraph: limits, the bundle's components and the run's defaults.

use std::collections::BTreeSet;

/// Limits on the size of an application's graph. A guest writes the graph, so every part of it is bounded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GraphLimits {
    /// Maximum number of operators.
    pub nodes_max: usize,
    /// Maximum number of streams between operators.
    pub edges_max: usize,
    /// Maximum length of a uid, a name or a slot sharing group, in bytes.
    pub text_bytes_max: usize,
    /// Maximum length of a function's name, a configuration or a connector's options, in bytes.
    pub config_bytes_max: usize,
    /// Maximum number of ports of an operator, in each direction.
    pub ports_max: u32,
    /// Maximum number of subtasks of all vertices together.
    pub subtasks_max: u32,
    /// Maximum number of channels of all exchanges together.
    pub channels_max: u64,
}

impl Default for GraphLimits {
    fn default() -> Self {
        Self {
            nodes_max: 1_000,
            edges_max: 10_000,
            text_bytes_max: 256,
            config_bytes_max: 1 << 20,
            ports_max: 256,
            subtasks_max: 16_384,
            channels_max: 1 << 18,
        }
    }
}

/// The bundle's components and the run's defaults, against which a graph is checked.
#[derive(Debug, Clone, Copy)]
pub struct GraphContext<'a> {
    pub limits: GraphLimits,
    /// The names of the components in the bundle's manifest.
    pub components: &'a BTreeSet<String>,
    /// The component whose builder returned the graph; nodes that name no component run in it. `None`: the manifest
    /// declares the graph, and every guest node has to name its component.
    pub entry_component: Option<&'a str>,
    /// Parallelism of nodes that do not set their own.
    pub default_parallelism: u32,
}
