//! Statistics that a TaskManager reports about its tasks on request: for metrics, flame graphs and the autoscaler.
//! Correctness never depends on them.
//!
//! Numbers are sent as lists, in the order of [`TaskCounter`], [`TaskGauge`] and [`OperatorCounter`], because a
//! TaskManager may have very many tasks and is asked every second.

use std::collections::BTreeMap;

use millrace_types::{Accumulators, AttemptId, EventTime, JobId, NodeId, TaskManagerId, VertexId};
use serde::{Deserialize, Serialize};

use crate::peek::{PeekRequest, PeekedRecord};
use crate::samples::InputSample;

/// Declares the positions in a list of numbers.
macro_rules! numbers {
    ($(#[$of:meta])* $list:ident { $($(#[$doc:meta])* $number:ident,)* }) => {
        $(#[$of])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $list {
            $($(#[$doc])* $number,)*
        }

        impl $list {
            /// All positions, in order.
            pub const ALL: &'static [Self] = &[$(Self::$number,)*];
            pub const COUNT: usize = Self::ALL.len();
        }

        impl From<$list> for usize {
            fn from(number: $list) -> Self {
                number as Self
            }
        }
    };
}

numbers! {
    /// Counters of a task, which only grow.
    TaskCounter {
        /// Records read from other tasks.
        RecordsIn,
        /// Bytes read from other tasks.
        BytesIn,
        /// Records written to other tasks.
        RecordsOut,
        /// Bytes written to other tasks.
        BytesOut,
        /// Time spent working, in milliseconds.
        BusyMs,
        /// Time spent waiting for input, in milliseconds.
        IdleMs,
        /// Time spent waiting for output buffers, in milliseconds.
        BackpressuredMs,
        /// Batches read from tasks of the same TaskManager.
        BuffersInLocal,
        /// Batches read from tasks of other TaskManagers.
        BuffersInRemote,
        /// Bytes read from tasks of the same TaskManager.
        BytesInLocal,
        /// Bytes read from tasks of other TaskManagers.
        BytesInRemote,
        /// Batches written to other tasks.
        BuffersOut,
        FiredTimers,
    }
}

numbers! {
    /// Current values of a task.
    TaskGauge {
        /// Number of received but unread batches, including the markers between them.
        InputQueue,
        /// Capacity of the input queue.
        InputQueueMax,
        /// Number of batches that wait to be sent, including the markers between them.
        OutputQueue,
        /// Duration of the newest barrier alignment, in nanoseconds.
        AlignmentNs,
        /// Time from the trigger of the newest checkpoint to its first barrier at this task, in nanoseconds.
        StartDelayNs,
        /// State and timers in memory, in bytes.
        StateMemoryBytes,
        /// State on the local disk, in bytes.
        StateDiskBytes,
        /// Number of Wasm instances that are closed because the task is idle.
        RestingInstances,
    }
}

numbers! {
    /// Counters of an operator, which only grow. Records that pass within an instance are not counted. Values of a
    /// whole instance or component are reported with the first operator that runs in it.
    OperatorCounter {
        /// Records received.
        RecordsIn,
        /// Bytes received.
        BytesIn,
        /// Records emitted.
        RecordsOut,
        /// Bytes emitted.
        BytesOut,
        /// Processor time of the calls made for the operator, in nanoseconds. The time of fused operators counts
        /// towards the first of them.
        CpuNs,
        /// Calls made for the operator.
        Calls,
        /// State that the operator's instance handed over, in bytes.
        FlushBytes,
        /// Keys whose state the instance had to fetch.
        StateReads,
        /// Time to fetch and compile the component, in milliseconds.
        CompileMs,
        /// Time to create and open the instances, in milliseconds.
        InstantiateMs,
        /// Components that were already compiled when the task arrived.
        CacheHits,
        /// Components that had to be compiled for the task.
        CacheMisses,
        /// Records that a source could not read and skipped.
        RecordsInErrors,
        /// Records on which the operator's code failed, and which were skipped.
        RecordsFailed,
    }
}

/// Counters, and their current growth rates.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Counts {
    pub totals: Vec<u64>,
    /// Growth per second, times 1,000.
    pub rates_milli: Vec<u64>,
}

impl Counts {
    /// Returns the value of a counter.
    pub fn total(&self, counter: impl Into<usize>) -> u64 {
        self.totals.get(counter.into()).copied().unwrap_or(0)
    }

    /// Returns the growth of a counter per second.
    pub fn per_second(&self, counter: impl Into<usize>) -> f64 {
        self.rates_milli.get(counter.into()).map_or(0.0, |milli| *milli as f64 / 1_000.0)
    }
}

/// The input that a source's subtask has yet to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingRecords {
    /// Records in the splits that the subtask holds.
    pub records: u64,
    /// Estimated records in each split that still waits for a reader; 0 if there is no estimate.
    pub per_waiting_split: u64,
}

/// The facts about an operator that explain a stuck watermark.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct WatermarkStatus {
    /// Time since the input watermark last advanced, or since the task started.
    pub unchanged_ms: u64,
    /// Whether the operator has set an event-time timer that the watermark has not reached.
    pub awaits_timer: bool,
    /// Whether the operator has told other tasks not to wait for it.
    pub is_idle: bool,
    /// For a source that names its splits: the one with the lowest watermark.
    pub slowest_split: Option<String>,
}

/// Statistics of an operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatorDetail {
    pub node: NodeId,
    /// Values by [`OperatorCounter`].
    pub counts: Counts,
    /// Last watermark received, in milliseconds since 1970.
    pub input_watermark: EventTime,
    /// Last watermark emitted, in milliseconds since 1970.
    pub output_watermark: EventTime,
    /// Size of the instance's linear memories, in bytes, reported with the first operator of the instance; 0: none.
    pub memory_bytes: u64,
    pub accumulators: Accumulators,
    /// The backlog of a source that knows it.
    pub pending: Option<PendingRecords>,
    #[serde(default)]
    pub watermark_status: WatermarkStatus,
    /// The tables that a connector replicates independently of each other, by their names in the source.
    #[serde(default)]
    pub tables: BTreeMap<String, TableStatus>,
}

/// The state of a replicated table. If several operators report on one table, the greatest state counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TableState {
    Streaming,
    Snapshotting,
    Paused,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableStatus {
    pub state: TableState,
    /// Why the table is paused and what to do, or what its snapshot is waiting for. May be empty.
    pub detail: String,
}

/// Statistics of a task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskDetail {
    pub attempt: AttemptId,
    /// Values by [`TaskCounter`].
    pub counts: Counts,
    /// Values by [`TaskGauge`].
    pub gauges: Vec<u64>,
    /// Whether the task is waiting for output buffers right now.
    pub is_backpressured: bool,
    /// Operators, by node.
    pub operators: Vec<OperatorDetail>,
    /// Records received through each gate, in the order of the job graph's edges.
    pub gates: Counts,
}

impl TaskDetail {
    /// Returns the current value of a gauge.
    pub fn gauge(&self, gauge: TaskGauge) -> u64 {
        self.gauges.get(usize::from(gauge)).copied().unwrap_or(0)
    }

    /// Returns whether the task's operators have a Wasm instance in memory.
    pub fn has_instance(&self) -> bool {
        self.operators.iter().any(|operator| operator.memory_bytes > 0)
    }

    /// Returns whether the task has closed all of its Wasm instances until it gets work again.
    pub fn is_resting(&self) -> bool {
        self.gauge(TaskGauge::RestingInstances) > 0 && !self.has_instance()
    }

    /// Returns the statistics of an operator.
    pub fn operator(&self, node: NodeId) -> Option<&OperatorDetail> {
        self.operators.iter().find(|operator| operator.node == node)
    }
}

/// Requests samples of what the tasks of a vertex are doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FlameRequest {
    pub job: JobId,
    pub vertex: VertexId,
    /// Number of samples of each task.
    pub samples: u32,
    /// Time between two samples, in milliseconds.
    pub delay_ms: u64,
    /// Maximum number of frames per stack; the innermost are kept.
    pub depth_max: u32,
}

/// Activity of a task when it was sampled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum FlameKind {
    /// Running a guest: in a call for this operator, or for all operators of its instance.
    Guest(Option<NodeId>),
    /// Working outside of guests, or waiting for a processor.
    Host,
    /// Waiting for input.
    Idle,
    /// Waiting for output buffers.
    Backpressured,
}

/// A sampled stack, with its number of occurrences.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FlameStack {
    pub kind: FlameKind,
    /// Functions, outermost first, as positions in [`FlameSamples::names`]; the stack of a guest starts with its
    /// export.
    pub frames: Vec<u32>,
    /// Number of samples with this stack.
    pub count: u32,
}

/// Samples of the tasks of a vertex on one TaskManager.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FlameSamples {
    /// Function names.
    pub names: Vec<String>,
    /// Stacks of each subtask.
    pub subtasks: Vec<(u32, Vec<FlameStack>)>,
}

/// A request for information from a TaskManager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// Requests the statistics of all its tasks.
    #[serde(rename = "Figures")]
    Stats,
    /// Requests samples of what some tasks are doing.
    Flame(FlameRequest),
    /// Requests the next records that some tasks send.
    Peek(PeekRequest),
    /// Asks whether the TaskManager sees the file at this path, which the JobManager has just written.
    Sees(String),
    /// Requests the records that these tasks have received last, up to a size for each task.
    RecentInput { attempts: Vec<AttemptId>, bytes_max: u32 },
    /// Asks the TaskManager to probe the folder or bucket at this location.
    ProbeStorage(String),
    /// Asks the TaskManager to connect to the data ports of these peers.
    ProbeLinks(Vec<(TaskManagerId, String)>),
    /// Requests the time of the TaskManager's machine.
    Clock,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// Answer to [`Question::Stats`].
    #[serde(rename = "Figures")]
    Stats(Vec<TaskDetail>),
    /// Answer to [`Question::Flame`].
    Flame(FlameSamples),
    /// Answer to [`Question::Peek`].
    Records(Vec<PeekedRecord>),
    /// Answer to [`Question::Sees`].
    Sees(bool),
    /// Answer to [`Question::RecentInput`].
    RecentInput(Vec<InputSample>),
    /// Answer to [`Question::ProbeStorage`]: what has failed, or else the identity of a local folder.
    Storage(Result<Option<FolderIdentity>, String>),
    /// Answer to [`Question::ProbeLinks`]: for each peer, why it was not reached.
    Links(Vec<(TaskManagerId, Result<(), String>)>),
    /// Answer to [`Question::Clock`], in milliseconds since 1970.
    Clock(u64),
}

/// Tells the folders of one machine apart. It changes when a file system is mounted at a folder's path, or unmounted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderIdentity {
    pub device: u64,
    pub inode: u64,
}
