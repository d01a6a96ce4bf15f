//! The StreamGraph: operators and streams as the application's builder, or its manifest, declares them.
//!
//! The types mirror the `graph` interface of the guest contract.

use std::fmt;

use millrace_types::NodeId;
use serde::{Deserialize, Serialize};

/// How the records of an edge are spread over the subtasks of its target.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Partitioning {
    /// Subtask i to subtask i.
    Forward,
    /// Round-robin over all targets, one batch at a time.
    Rebalance,
    /// Round-robin over the producer's subset of the targets.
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

impl Partitioning {
    /// Returns Flink's name, as its plans show it.
    pub const fn as_flink(self) -> &'static str {
        match self {
            Self::Forward => "FORWARD",
            Self::Rebalance => "REBALANCE",
            Self::Rescale => "RESCALE",
            Self::Hash => "HASH",
            Self::Broadcast => "BROADCAST",
            Self::Global => "GLOBAL",
            Self::Shuffle => "SHUFFLE",
        }
    }

    /// Returns whether a producer sends only to some of the targets, chosen by position (Flink: pointwise).
    pub const fn is_pointwise(self) -> bool {
        matches!(self, Self::Forward | Self::Rescale)
    }
}

impl fmt::Display for Partitioning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_flink())
    }
}

/// Format of a record's payload; the guest contract describes each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    /// The producing SDK's own codec; both ends are operators of one component.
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
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Chaining {
    /// Chain to the predecessor and let successors chain.
    #[default]
    Always,
    /// Start a chain.
    Head,
    /// Run unchained.
    Never,
}

/// Code of a component of the bundle.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
pub struct GuestCode {
    /// The component's name in the manifest; `None`: the entry component.
    #[serde(default)]
    pub component: Option<String>,
    /// Name of the code to run. Empty unless the component looks up its code by name.
    #[serde(default)]
    pub function: String,
    /// Passed to the operator unchanged. The host reads it only if it has the form of [`GuestCode::follows`],
    /// [`GuestCode::late_after`] or [`StreamNode::needs_watermarks`].
    #[serde(default)]
    pub config: String,
}

impl GuestCode {
    /// Returns the uids of the operators whose changes this one needs from their beginning. It declares them with the
    /// configuration `millrace.follows=UID,UID`.
    pub fn follows(&self) -> impl Iterator<Item = &str> {
        self.uids_after("millrace.follows=")
    }

    /// Returns the uids in the configuration `millrace.late-after=UID,UID`. If the operator is new while one of these is
    /// restored, its configuration is [`Self::LATE`] instead.
    pub fn late_after(&self) -> impl Iterator<Item = &str> {
        self.uids_after("millrace.late-after=")
    }

    /// See [`Self::late_after`].
    pub const LATE: &str = "millrace.late";

    fn uids_after(&self, beginning: &str) -> impl Iterator<Item = &str> {
        self.config.strip_prefix(beginning).into_iter().flat_map(|uids| uids.split(','))
    }
}

/// A connector that is part of the host.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct NativeConnector {
    /// The connector's name.
    pub connector: String,
    /// Its options, as a JSON object.
    #[serde(default)]
    pub options: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeKind {
    /// A source in the guest.
    Source(GuestCode),
    /// An operator in the guest.
    Operator(GuestCode),
    /// A source in the host.
    NativeSource(NativeConnector),
    /// A sink in the host.
    NativeSink(NativeConnector),
    /// An operator in the host.
    NativeOperator(NativeConnector),
}

impl NodeKind {
    /// Returns whether the node reads from outside the graph.
    pub const fn is_source(&self) -> bool {
        matches!(self, Self::Source(_) | Self::NativeSource(_))
    }

    /// Returns the guest's code, if a guest runs the node.
    pub const fn guest_code(&self) -> Option<&GuestCode> {
        match self {
            Self::Source(code) | Self::Operator(code) => Some(code),
            Self::NativeSource(_) | Self::NativeSink(_) | Self::NativeOperator(_) => None,
        }
    }

    /// Returns the connector, if the host runs the node.
    pub const fn native_connector(&self) -> Option<&NativeConnector> {
        match self {
            Self::NativeSource(native) | Self::NativeSink(native) | Self::NativeOperator(native) => Some(native),
            Self::Source(_) | Self::Operator(_) => None,
        }
    }
}

/// One operator of the application.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StreamNode {
    /// Names the operator's state and metrics; unique in the graph.
    pub uid: String,
    /// Shown to users.
    pub name: String,
    pub kind: NodeKind,
    /// The number of subtasks; `None`: the default of the run.
    #[serde(default)]
    pub parallelism: Option<u32>,
    /// The number of key groups; `None`: derived from the parallelism.
    #[serde(default)]
    pub max_parallelism: Option<u32>,
    /// `None`: the inputs' group if they agree, else `default`.
    #[serde(default)]
    pub slot_sharing_group: Option<String>,
    /// Whether the node may be chained with its neighbours.
    #[serde(default)]
    pub chaining: Chaining,
    /// Whether the node generates its own output watermark.
    #[serde(default)]
    pub generates_watermarks: bool,
    /// Whether the generated watermarks also depend on the time.
    #[serde(default)]
    pub periodic_watermarks: bool,
    /// For a watermark generator: the time without a watermark until it counts as idle, in milliseconds; `None`: never.
    #[serde(default)]
    pub idle_timeout_ms: Option<u64>,
    /// For a watermark generator: how its source is aligned with other sources; `None`: no alignment.
    #[serde(default)]
    pub alignment: Option<WatermarkAlignment>,
}

impl StreamNode {
    /// Returns a node with this kind and defaults for the rest; its name is its uid.
    pub fn new(uid: impl Into<String>, kind: NodeKind) -> Self {
        let uid = uid.into();
        Self {
            name: uid.clone(),
            uid,
            kind,
            parallelism: None,
            max_parallelism: None,
            slot_sharing_group: None,
            chaining: Chaining::Always,
            generates_watermarks: false,
            periodic_watermarks: false,
            idle_timeout_ms: None,
            alignment: None,
        }
    }
}

/// Holds back sources that are ahead of others of their group.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct WatermarkAlignment {
    /// Sources of one group wait for each other.
    pub group: String,
    /// Maximum lead of a source's watermark over the lowest one of the group, in milliseconds.
    pub max_drift_ms: u64,
    /// Interval at which the sources exchange their watermarks, in milliseconds.
    pub update_interval_ms: u64,
}

/// A stream between two nodes.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StreamEdge {
    /// The producer.
    pub source: NodeId,
    /// Output port of the producer: all edges of a port get the same rows.
    #[serde(default)]
    pub source_port: u32,
    /// The consumer.
    pub target: NodeId,
    /// Input port of the consumer.
    #[serde(default)]
    pub target_port: u32,
    pub partitioning: Partitioning,
    pub format: Format,
}

/// An application's graph, as its builder returns it. A node's id is its position in `nodes`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StreamGraph {
    /// The application's name.
    pub name: String,
    /// The operators.
    pub nodes: Vec<StreamNode>,
    /// The streams between them.
    pub edges: Vec<StreamEdge>,
}
