//! The StreamGraph as the host sees it: the types of `sdk/wit`, independent of the ABI.

/// How the records of an edge are distributed over the subtasks of its target.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Partitioning {
    /// Subtask i to subtask i.
    Forward,
    /// Round-robin over all targets.
    Rebalance,
    /// Round-robin over the group of targets that is local to the producer.
    Rescale,
    /// By the key group of the record's key.
    Hash,
    /// Every record to every target.
    Broadcast,
    /// Every record to the first subtask.
    Global,
    /// Each batch to a random target.
    Shuffle,
}

/// The format of a record's payload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Format {
    /// The SDK's own codec.
    Internal,
    /// The payload is the record.
    Raw,
    /// One JSON value.
    Json,
    /// One MessagePack value.
    Msgpack,
    /// A record of byte strings.
    Fields,
}

/// Flink's ChainingStrategy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Chaining {
    /// Chain to the predecessor and let successors chain.
    #[default]
    Always,
    /// Start a chain.
    Head,
    /// Never chain.
    Never,
}

/// Code of a component of the bundle.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct GuestCode {
    /// The component's name in the manifest; `None`: the builder's own.
    pub component: Option<String>,
    /// The function to run, for components that find their code by name.
    pub function: String,
    /// Configuration that is passed to the operator.
    pub config: String,
}

/// A connector that is part of the host.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct NativeConnector {
    /// The connector's name.
    pub connector: String,
    /// Its options, as a JSON object.
    pub options: String,
}

/// The kind of a node.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum NodeKind {
    /// A source in a guest.
    Source(GuestCode),
    /// An operator in a guest.
    Operator(GuestCode),
    /// A source in the host.
    NativeSource(NativeConnector),
    /// A sink in the host.
    NativeSink(NativeConnector),
    /// An operator in the host.
    NativeOperator(NativeConnector),
}

/// One operator of the application; its id is its position.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Node {
    /// Identifies the operator's state and metrics.
    pub uid: String,
    /// The name that users see.
    pub name: String,
    /// The kind of the node.
    pub kind: NodeKind,
    /// The number of subtasks; `None`: the run's default.
    pub parallelism: Option<u32>,
    /// The number of key groups; `None`: derived.
    pub max_parallelism: Option<u32>,
    /// The slot sharing group. With `None`, the node inherits its inputs' group if they all have the same one.
    pub slot_sharing_group: Option<String>,
    /// Whether the node may be chained with its neighbours.
    pub chaining: Chaining,
    /// Whether the node generates its own output watermark.
    pub generates_watermarks: bool,
    /// Whether the node's watermarks may also advance with the wall clock.
    pub periodic_watermarks: bool,
    /// The node becomes idle after this many milliseconds without a watermark. `None` disables the timeout.
    pub idle_timeout_ms: Option<u64>,
    /// Watermark alignment for the node's source; `None` disables it.
    pub alignment: Option<WatermarkAlignment>,
}

/// Holds back sources that are ahead of others of their group.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct WatermarkAlignment {
    /// Sources of one group wait for each other.
    pub group: String,
    /// Maximum lead of a source's watermark over the lowest one of the group, in milliseconds.
    pub max_drift_ms: u64,
    /// Interval at which sources report their watermarks and learn the group's, in milliseconds.
    pub update_interval_ms: u64,
}

/// A stream between two nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Edge {
    /// The producer.
    pub source: u32,
    /// The output port of the producer.
    pub source_port: u32,
    /// The consumer.
    pub target: u32,
    /// The input port of the consumer.
    pub target_port: u32,
    /// How records are distributed.
    pub partitioning: Partitioning,
    /// The format of the payloads.
    pub format: Format,
}

/// An application's graph.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct StreamGraph {
    /// The application's name.
    pub name: String,
    /// The operators.
    pub nodes: Vec<Node>,
    /// The streams between them.
    pub edges: Vec<Edge>,
}
