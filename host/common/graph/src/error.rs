//! Reasons to refuse a StreamGraph. Every message names the operator and says what to do.

use std::fmt;

use millrace_types::{MAX_PARALLELISM_LIMIT, MAX_PARALLELISM_PER_VERTEX, NodeId};

use crate::stream_graph::{Format, StreamNode};

/// Maximum length of a text that a message quotes, in characters.
const QUOTED_CHARS_MAX: usize = 80;

/// Shortens a text of the graph for a message, and replaces characters that would garble a terminal.
pub(crate) fn quoted(text: &str) -> String {
    let clean = |c: char| if c.is_control() { '\u{fffd}' } else { c };
    let mut quoted: String = text.chars().take(QUOTED_CHARS_MAX).map(clean).collect();
    if quoted.len() < text.len() && text.chars().nth(QUOTED_CHARS_MAX).is_some() {
        quoted.push('…');
    }
    quoted
}

/// Identifies an operator in error messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeRef {
    pub node: NodeId,
    /// Shortened for display.
    pub uid: String,
    /// Shortened for display.
    pub name: String,
}

impl NodeRef {
    pub(crate) fn new(position: usize, node: &StreamNode) -> Self {
        Self { node: NodeId(position as u32), uid: quoted(&node.uid), name: quoted(&node.name) }
    }
}

impl fmt::Display for NodeRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "operator \"{}\" (uid \"{}\", node {})", self.name, self.uid, self.node)
    }
}

/// The input or output side of an operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Input,
    Output,
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Input => "input",
            Self::Output => "output",
        })
    }
}

/// Why a StreamGraph is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GraphError {
    #[error("the graph has no operators: add at least one source in the builder")]
    Empty,
    #[error("the graph has {nodes} operators, but the limit is {max}: merge operators or split the application")]
    TooManyNodes {
        nodes: usize,
        /// From `GraphLimits::nodes_max`.
        max: usize,
    },
    #[error("the graph has {edges} streams between operators, but the limit is {max}: split the application")]
    TooManyEdges {
        edges: usize,
        /// From `GraphLimits::edges_max`.
        max: usize,
    },
    /// The application's name is too long or has control characters.
    #[error("the application's name {reason}: choose a different name")]
    ApplicationName {
        /// End of the message, such as "has control characters".
        reason: String,
    },
    #[error("{node} has an empty {what}: give it one")]
    EmptyText {
        node: NodeRef,
        /// Kind of text, such as "uid".
        what: &'static str,
    },
    #[error("the {what} of {node} has {bytes} bytes, but the limit is {max}: shorten it")]
    TextTooLong {
        node: NodeRef,
        /// Kind of text, such as "uid".
        what: &'static str,
        bytes: usize,
        max: usize,
    },
    /// A text has characters that would garble logs and metrics.
    #[error("the {what} of {node} has control characters, such as line breaks: remove them")]
    ControlCharacter {
        node: NodeRef,
        /// Kind of text, such as "uid".
        what: &'static str,
    },
    #[error(
        "{first} and {second} have the same uid, which identifies an operator's state: give each operator a unique uid"
    )]
    DuplicateUid { first: NodeRef, second: NodeRef },
    /// A stream starts or ends at a node that does not exist.
    #[error(
        "stream {edge} names node {node} as its {side}, but the graph's {nodes} nodes are numbered from 0: correct \
         the id"
    )]
    NoSuchNode {
        /// The stream's position.
        edge: usize,
        /// The end of the stream: "source" or "target".
        side: &'static str,
        /// The unknown id.
        node: NodeId,
        nodes: usize,
    },
    #[error("{node} uses {side} port {port}, but its ports are 0 to {last}: number them from 0")]
    PortOutOfRange {
        node: NodeRef,
        side: Side,
        port: u32,
        /// The highest port allowed.
        last: u32,
    },
    #[error("{node} is a source and cannot read the output of {from}: remove the stream or make it an operator")]
    SourceWithInput {
        node: NodeRef,
        /// The operator that feeds the source.
        from: NodeRef,
    },
    /// An operator has no input and is not a source.
    #[error("{node} has no input: connect a stream to it, remove it, or make it a source")]
    NoInput { node: NodeRef },
    /// A native sink with an output.
    #[error("{node} is a sink and has no output for {to} to read: connect {to} to the operator before the sink")]
    SinkWithOutput {
        node: NodeRef,
        /// The operator that reads from the sink.
        to: NodeRef,
    },
    #[error("the graph has a cycle: {path}; streams must lead from sources to sinks, so remove one of these")]
    Cycle {
        /// The operators on the cycle.
        path: String,
    },
    /// Parallelism 0 or more than allowed.
    #[error("{node} has parallelism {parallelism}: set 1 to {MAX_PARALLELISM_PER_VERTEX}, or none for the default")]
    Parallelism {
        node: NodeRef,
        /// The operator's own parallelism or the default.
        parallelism: u32,
    },
    /// The run's parallelism is 0 or more than allowed.
    #[error("the default parallelism is {parallelism}: set 1 to {MAX_PARALLELISM_PER_VERTEX}")]
    DefaultParallelism {
        /// Default of the run.
        parallelism: u32,
    },
    /// Max parallelism 0 or more than allowed.
    #[error("{node} has max parallelism {max_parallelism}: set 1 to {MAX_PARALLELISM_LIMIT}, or none to derive it")]
    MaxParallelism {
        node: NodeRef,
        /// The operator's own setting.
        max_parallelism: u32,
    },
    /// More subtasks than key groups.
    #[error(
        "{node} has parallelism {parallelism} above its max parallelism {max_parallelism}: lower the parallelism or \
         raise the maximum"
    )]
    ParallelismAboveMax {
        node: NodeRef,
        /// The operator's own parallelism or the default.
        parallelism: u32,
        max_parallelism: u32,
    },
    /// A forward stream connects operators that differ in parallelism.
    #[error(
        "a forward stream leads from {from} with parallelism {from_parallelism} to {to} with parallelism \
         {to_parallelism}: make them equal, or use rebalance or rescale"
    )]
    ForwardParallelism {
        /// The producer.
        from: NodeRef,
        from_parallelism: u32,
        /// The consumer.
        to: NodeRef,
        to_parallelism: u32,
    },
    /// A stream uses the SDK's internal format, but its ends are not in the same component.
    #[error(
        "the stream from {from} to {to} has the format \"internal\", which only operators of one component share: use \
         raw, json, msgpack or fields"
    )]
    InternalFormat {
        /// The producer.
        from: NodeRef,
        /// The consumer.
        to: NodeRef,
    },
    /// Streams of one port differ in format.
    #[error(
        "the streams at {side} port {port} of {node} have the formats {first:?} and {second:?}: all streams at a port \
         must have the same format, so use another port"
    )]
    MixedFormats {
        node: NodeRef,
        side: Side,
        port: u32,
        /// Format of the port's first stream.
        first: Format,
        /// Format of a later stream.
        second: Format,
    },
    /// Partitioning by key after a native connector, whose records have no keys.
    #[error(
        "the stream from {from} to {to} is partitioned by key, but a native connector emits records with no keys: add \
         an operator between them that assigns keys"
    )]
    HashWithoutKeys {
        /// The producer.
        from: NodeRef,
        /// The consumer.
        to: NodeRef,
    },
    /// A component that the bundle does not have.
    #[error("{node} runs in component \"{component}\", but the bundle has {known}: correct the name or add it")]
    UnknownComponent {
        node: NodeRef,
        component: String,
        /// The components that the bundle has.
        known: String,
    },
    /// The manifest declares the graph, and a node does not name its component.
    #[error("{node} names no component, and a graph defined in the manifest has no default: specify the component")]
    NoComponent { node: NodeRef },
    #[error("the application has {subtasks} subtasks in all, but the limit is {max}: lower the parallelism")]
    TooManySubtasks {
        subtasks: u64,
        /// From `GraphLimits::subtasks_max`.
        max: u32,
    },
    #[error(
        "the application has {channels} channels between subtasks, but the limit is {max}: lower the parallelism, or \
         use forward or rescale where every subtask need not reach every other; an administrator can raise \
         jobmanager.job.channels-max"
    )]
    TooManyChannels {
        channels: u64,
        /// From `GraphLimits::channels_max`.
        max: u64,
    },
}
