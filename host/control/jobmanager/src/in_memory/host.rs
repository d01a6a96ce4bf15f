//! The host of an instance on the leader. It has the state backend and the timers of a task, and keeps its output.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_sandbox::{
    CompiledComponent, GuestEnvironment, HostError, LogLevel, LogSource, OpenSpec, OperatorHost, OperatorInstance,
    REJECTED_PORT, Sandbox,
};
use millrace_state::{BackendOptions, KeyedBackend, SegmentStates, StateDescriptor, StateLimits};
use millrace_task_core::{TimerLimits, TimerService};
use millrace_types::{EventTime, Failure, KeyGroupRange, NodeId, Timer, TimerClock};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView, read_timer_changes};

use super::memory::RunMemory;
use crate::clock;

/// Later lines of the log are dropped. The sandbox limits the length of each.
pub(crate) const LOG_LINES_MAX: usize = 1_000;

pub(crate) type Instance = OperatorInstance<MemoryHost>;

pub(crate) struct MemoryHost {
    pub environment: Arc<GuestEnvironment>,
    /// The time that the guest sees instead of the wall clock.
    pub frozen_ms: Option<i64>,
    pub timers: TimerService,
    /// The highest watermark that each of the instance's operators has emitted.
    pub watermarks: BTreeMap<NodeId, EventTime>,
    pub log: Vec<String>,
    /// Why the guest could not decode a record, if that has failed its call.
    pub rejection: Option<String>,
    backend: KeyedBackend,
    states: SegmentStates,
    output: Vec<(NodeId, u32, BatchView)>,
    output_bytes: u64,
    /// The memory of the whole run, and this instance's part of it.
    memory: Arc<RunMemory>,
    own_bytes: u64,
}

fn refused(error: impl std::fmt::Display) -> HostError {
    HostError::Contract(error.to_string())
}

/// Encodes due timers for the guest.
pub(crate) fn timer_batch(timers: &[Timer]) -> Bytes {
    let mut batch = BatchBuilder::new(BatchFlags { timestamped: true, keyed: true });
    for timer in timers {
        batch.push(Some(timer.timestamp()), Some(timer.key()), timer.namespace());
    }
    batch.finish()
}

impl MemoryHost {
    pub fn new(max_parallelism: u32, memory: Arc<RunMemory>) -> Box<Self> {
        let key_groups = KeyGroupRange::of_subtask(0, 1, max_parallelism);
        Box::new(Self {
            environment: Arc::default(),
            frozen_ms: None,
            timers: TimerService::new(TimerLimits { bytes_max: u64::MAX }),
            watermarks: BTreeMap::new(),
            log: Vec::new(),
            rejection: None,
            backend: KeyedBackend::open(BackendOptions { key_groups, max_parallelism, limits: StateLimits::default() }),
            states: SegmentStates::default(),
            output: Vec::new(),
            output_bytes: 0,
            memory,
            own_bytes: 0,
        })
    }

    /// Opens operators with this host, and creates the states that they declare.
    pub async fn open(
        mut self: Box<Self>,
        sandbox: &Sandbox,
        component: &CompiledComponent,
        spec: OpenSpec,
    ) -> Result<Instance, Failure> {
        self.watermarks = spec.operators.iter().map(|operator| (operator.node, operator.watermark)).collect();
        let mut instance = Box::pin(sandbox.open(component, spec, self)).await?;

        let declared = instance.states().to_vec();
        let host = instance.host_mut();
        host.states = host.backend.open_segment(declared.into_iter().map(|state| StateDescriptor {
            uid: state.node.to_string(),
            name: state.name,
            fingerprint: state.fingerprint,
            kind: state.kind,
            expires: state.expires,
        }))?;
        Ok(instance)
    }

    /// Returns the values of a state by their state keys.
    pub async fn entries(&mut self, state: u32) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, HostError> {
        let mut entries = BTreeMap::new();
        let mut after: Option<Vec<u8>> = None;
        loop {
            let part = self.scan(state, &[], after.as_deref(), u32::MAX).await?;
            let part = BatchView::parse(part.into()).map_err(refused)?;
            let Some(last) = part.rows().last() else { return Ok(entries) };

            after = last.key.map(<[u8]>::to_vec);
            entries.extend(part.rows().map(|row| (row.key.unwrap_or_default().to_vec(), row.payload.to_vec())));
        }
    }

    /// Moves a frozen clock forward, so that a processing-time timer is due.
    pub fn pass_time_of(&mut self, timer: &Timer) {
        self.frozen_ms = self.frozen_ms.max(Some(timer.timestamp().saturating_add(1)));
    }

    pub fn take_output(&mut self) -> Vec<(NodeId, u32, BatchView)> {
        let bytes = std::mem::take(&mut self.output_bytes);
        self.own_bytes -= bytes;
        self.memory.remove(bytes);
        std::mem::take(&mut self.output)
    }

    fn account(&mut self) -> Result<(), HostError> {
        let bytes = self.backend.total_bytes() + self.timers.bytes() + self.output_bytes;
        self.memory.remove(std::mem::replace(&mut self.own_bytes, bytes));
        self.memory.add(bytes);
        match self.memory.exceeded_limit() {
            Some(limit) => Err(HostError::Failed(format!("state and output need more than {limit}"))),
            None => Ok(()),
        }
    }
}

#[async_trait]
impl OperatorHost for MemoryHost {
    fn environment(&self) -> Arc<GuestEnvironment> {
        Arc::clone(&self.environment)
    }

    async fn emit(&mut self, node: NodeId, port: u32, batch: Bytes) -> Result<(), HostError> {
        let batch = BatchView::parse(batch).map_err(refused)?;
        if batch.is_empty() {
            return Ok(());
        }
        if port == REJECTED_PORT {
            let reason = batch.row(0).payload.get(size_of::<u32>()..).unwrap_or_default();
            let reason = String::from_utf8_lossy(reason);
            self.rejection = Some(reason.to_string());
            return Err(refused(format!("a record cannot be decoded: {reason}")));
        }

        self.output_bytes += batch.byte_len() as u64;
        self.output.push((node, port, batch));
        self.account()
    }

    fn emit_watermark(&mut self, node: NodeId, timestamp: i64) -> Result<(), HostError> {
        if let Some(highest) = self.watermarks.get_mut(&node) {
            *highest = timestamp.max(*highest);
        }
        Ok(())
    }

    async fn get(&mut self, state: u32, keys: Bytes) -> Result<Vec<u8>, HostError> {
        let keys = BatchView::parse(keys).map_err(refused)?;
        self.states.resolve(state).and_then(|state| self.backend.get(state, &keys)).map(Vec::from).map_err(refused)
    }

    async fn scan(&mut self, state: u32, prefix: &[u8], after: Option<&[u8]>, max: u32) -> Result<Vec<u8>, HostError> {
        let entries = self.states.resolve(state).and_then(|state| self.backend.scan(state, prefix, after, max));
        entries.map(Vec::from).map_err(refused)
    }

    async fn put(&mut self, state: u32, changes: Bytes) -> Result<(), HostError> {
        let changes = BatchView::parse(changes).map_err(refused)?;
        self.states.resolve(state).and_then(|state| self.backend.put(state, &changes)).map_err(refused)?;
        self.account()
    }

    async fn set_timers(&mut self, node: NodeId, clock: TimerClock, changes: Bytes) -> Result<(), HostError> {
        let changes = BatchView::parse(changes).map_err(refused)?;
        for change in read_timer_changes(&changes).map_err(refused)? {
            let timer = change.map_err(refused)?;
            if timer.set {
                self.timers.set(node, clock, timer.timestamp, timer.key, timer.namespace).map_err(refused)?;
            } else {
                self.timers.delete(node, clock, timer.timestamp, timer.key, timer.namespace);
            }
        }
        self.account()
    }

    fn now_ms(&mut self) -> i64 {
        self.frozen_ms.unwrap_or_else(|| clock::now().0.cast_signed())
    }

    fn log(&mut self, _: LogLevel, line: &str, _: LogSource) {
        if self.log.len() < LOG_LINES_MAX {
            self.log.push(line.to_owned());
        }
    }
}
