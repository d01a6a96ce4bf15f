//! Current statistics of a TaskManager, for its heartbeats and for the holders of its handle.

use std::collections::BTreeMap;

use millrace_network::{DataPlane, Exchange};
use millrace_sandbox::{ProcessLoad, Sandbox, process_use};
use millrace_storage::{LocalCopies, LocalStats, StorageProbe};
use millrace_task_core::StaleCounts;
use millrace_types::{BATCH_BYTES, LogTail};

use crate::inquiry::LiveTasks;
use crate::log::TaskLogs;

/// A TaskManager's current resources, and its counts of dropped messages, frames and log lines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskManagerStats {
    /// Tasks that run or are being cleaned up.
    pub tasks: usize,
    /// Instances of guests in the process's sandbox.
    pub instances: u64,
    /// Compiled components in the cache.
    pub components: u64,
    /// Number of compilations so far.
    pub compilations: u64,
    /// Channels between tasks.
    pub channels: usize,
    /// Channels of which only one end is connected.
    pub waiting_channels: usize,
    /// Connections with other TaskManagers, in both directions, including those being established.
    pub connections: usize,
    /// Connections, frames and channels of other TaskManagers that were refused, by reason.
    pub refused_frames: BTreeMap<&'static str, u64>,
    /// Messages that were dropped, by reason.
    pub stale: BTreeMap<&'static str, u64>,
    /// Copies of state on the process's own disks.
    pub local_state: LocalStats,
    /// Lines of tasks' logs that were dropped because the disk was too slow.
    pub log_lines_dropped: u64,
}

/// Sources of the statistics.
#[derive(Clone)]
pub(crate) struct Gauges {
    pub logs: TaskLogs,
    pub process_log: LogTail,
    pub exchange: Exchange,
    pub data: Option<DataPlane>,
    pub sandbox: Sandbox,
    pub local_state: Option<LocalCopies>,
    pub stale: StaleCounts,
    pub tasks: LiveTasks,
    pub load: ProcessLoad,
    pub storage: StorageProbe,
}

impl Gauges {
    pub(crate) fn stats(&self) -> TaskManagerStats {
        let data = self.data.as_ref().map(DataPlane::stats).unwrap_or_default();
        TaskManagerStats {
            tasks: self.tasks.count(),
            instances: self.sandbox.instances_in_use(),
            components: self.sandbox.components_ready(),
            compilations: self.sandbox.compilations(),
            channels: self.exchange.budget().live_channels(),
            waiting_channels: self.exchange.waiting_channels(),
            connections: data.connections + data.half_open,
            refused_frames: data.refused,
            stale: self.stale.by_name(),
            local_state: self.local_state.as_ref().map(LocalCopies::stats).unwrap_or_default(),
            log_lines_dropped: self.logs.lines_dropped(),
        }
    }

    /// Returns the metrics under their REST names. These are Flink's names where possible, even if they mention the JVM
    /// or Netty.
    pub(crate) fn metrics(&self, memory_bytes: u64) -> BTreeMap<String, u64> {
        let stats = self.stats();
        let budget = self.exchange.budget();
        let total = budget.total_bytes() as u64;
        let free = budget.free_bytes() as u64;
        let process = process_use();
        let faults = self.sandbox.faults();
        let segments = |bytes: u64| bytes / u64::from(BATCH_BYTES);
        let named = [
            ("Status.Shuffle.Netty.TotalMemory", total),
            ("Status.Shuffle.Netty.AvailableMemory", free),
            ("Status.Shuffle.Netty.UsedMemory", total.saturating_sub(free)),
            ("Status.Shuffle.Netty.TotalMemorySegments", segments(total)),
            ("Status.Shuffle.Netty.AvailableMemorySegments", segments(free)),
            ("Status.Shuffle.Netty.UsedMemorySegments", segments(total.saturating_sub(free))),
            ("Status.JVM.CPU.Load", self.load.millionths(process.cpu_ns)),
            ("Status.JVM.CPU.Time", process.cpu_ns),
            ("Status.JVM.Memory.Heap.Used", process.resident_bytes),
            ("Status.JVM.Memory.Heap.Committed", process.resident_bytes),
            ("Status.JVM.Memory.Heap.Max", memory_bytes),
            ("Status.JVM.Threads.Count", process.threads),
            ("Status.JVM.FileDescriptor.Open", process.open_files),
            ("Status.JVM.FileDescriptor.Max", process.open_files_max),
            ("sandbox.traps", faults.traps),
            ("sandbox.deadlinesExceeded", faults.deadlines_exceeded),
            ("Status.Millrace.Tasks", stats.tasks as u64),
            ("Status.Millrace.Instances", stats.instances),
            ("Status.Millrace.Components", stats.components),
            ("Status.Millrace.Compilations", stats.compilations),
            ("Status.Millrace.Channels", stats.channels as u64),
            ("Status.Millrace.WaitingChannels", stats.waiting_channels as u64),
            ("Status.Millrace.Connections", stats.connections as u64),
            ("Status.Millrace.RefusedFrames", stats.refused_frames.values().sum()),
            ("Status.Millrace.StaleMessages", stats.stale.values().sum()),
            ("Status.Millrace.LocalState.Copies", stats.local_state.copies),
            ("Status.Millrace.LocalState.Bytes", stats.local_state.bytes),
            ("Status.Millrace.LocalState.RestoredLocalBytes", stats.local_state.restored_local_bytes),
            ("Status.Millrace.LocalState.RestoredRemoteBytes", stats.local_state.restored_remote_bytes),
            ("Status.Millrace.LogLinesDropped", stats.log_lines_dropped),
        ];
        named.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }
}
