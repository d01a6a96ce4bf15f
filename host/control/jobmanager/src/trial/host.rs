//! The host of an instance in a trial. It keeps state, timers and output in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::ops::Bound;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_sandbox::{GuestEnvironment, HostError, LogLevel, LogSource, OperatorHost};
use millrace_types::{NodeId, Timer, TimerClock};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView, Change, read_changes, read_keys, read_timer_changes};

use super::stored::Entries;

pub(super) const KEYED: BatchFlags = BatchFlags { timestamped: false, keyed: true };

/// Maximum total size of an instance's output, state changes and timers.
const WRITTEN_BYTES_MAX: usize = 16 * 1024 * 1024;

/// An answer ends with the row that exceeds this size.
const ANSWER_BYTES_MAX: usize = 1024 * 1024;

/// Batches by the node and port that emitted them.
pub(super) type Outputs = BTreeMap<(NodeId, u32), Vec<BatchView>>;

#[derive(Default)]
pub(super) struct TrialHost {
    /// In the order in which the instance has declared them.
    pub states: Vec<Entries>,
    pub timers: BTreeMap<NodeId, BTreeSet<Timer>>,
    pub outputs: Outputs,
    pub now_ms: i64,
    pub environment: Arc<GuestEnvironment>,
    pub written_bytes: usize,
}

fn broken(error: impl Display) -> HostError {
    HostError::Contract(error.to_string())
}

impl TrialHost {
    fn state(&mut self, state: u32) -> Result<&mut Entries, HostError> {
        self.states.get_mut(state as usize).ok_or_else(|| broken(format_args!("state {state} was not declared")))
    }

    fn admit(&mut self, batch: Bytes) -> Result<BatchView, HostError> {
        self.written_bytes += batch.len();
        if self.written_bytes > WRITTEN_BYTES_MAX {
            return Err(HostError::Failed(format!("a trial may write at most {WRITTEN_BYTES_MAX} bytes")));
        }
        BatchView::parse(batch).map_err(broken)
    }
}

fn with_prefix<'a>(
    entries: &'a Entries,
    prefix: &'a [u8],
    after: Option<&[u8]>,
) -> impl Iterator<Item = (&'a Vec<u8>, &'a Vec<u8>)> + use<'a> {
    let start = after.filter(|after| *after >= prefix).map_or(Bound::Included(prefix), Bound::Excluded);
    entries.range::<[u8], _>((start, Bound::Unbounded)).take_while(move |(key, _)| key.starts_with(prefix))
}

#[async_trait]
impl OperatorHost for TrialHost {
    fn environment(&self) -> Arc<GuestEnvironment> {
        Arc::clone(&self.environment)
    }

    async fn emit(&mut self, node: NodeId, port: u32, batch: Bytes) -> Result<(), HostError> {
        let batch = self.admit(batch)?;
        if !batch.is_empty() {
            self.outputs.entry((node, port)).or_default().push(batch);
        }
        Ok(())
    }

    fn emit_watermark(&mut self, _: NodeId, _: i64) -> Result<(), HostError> {
        Ok(())
    }

    async fn get(&mut self, state: u32, keys: Bytes) -> Result<Vec<u8>, HostError> {
        let entries = self.state(state)?;
        let keys = BatchView::parse(keys).map_err(broken)?;
        let mut values = BatchBuilder::new(BatchFlags::default());
        for key in read_keys(&keys).map_err(broken)? {
            values.push_value(entries.get(key.map_err(broken)?).map(Vec::as_slice));
            if values.byte_len() > ANSWER_BYTES_MAX {
                break;
            }
        }
        Ok(values.finish().into())
    }

    async fn scan(
        &mut self,
        state: u32,
        prefix: &[u8],
        after: Option<&[u8]>,
        max_bytes: u32,
    ) -> Result<Vec<u8>, HostError> {
        let mut found = BatchBuilder::new(KEYED);
        for (key, value) in with_prefix(self.state(state)?, prefix, after) {
            found.push(None, Some(key), value);
            if found.byte_len() > ANSWER_BYTES_MAX.min(max_bytes as usize) {
                break;
            }
        }
        Ok(found.finish().into())
    }

    async fn put(&mut self, state: u32, changes: Bytes) -> Result<(), HostError> {
        let changes = self.admit(changes)?;
        let entries = self.state(state)?;
        for change in read_changes(&changes).map_err(broken)? {
            match change.map_err(broken)? {
                (key, Change::Delete) => drop(entries.remove(key)),
                (key, Change::Set(value)) => drop(entries.insert(key.to_vec(), value.to_vec())),
                (key, Change::Append(bytes)) => entries.entry(key.to_vec()).or_default().extend_from_slice(bytes),
                (prefix, Change::DeletePrefix) => {
                    let keys: Vec<_> = with_prefix(entries, prefix, None).map(|(key, _)| key.clone()).collect();
                    for key in keys {
                        entries.remove(&key);
                    }
                }
            }
        }
        Ok(())
    }

    async fn set_timers(&mut self, node: NodeId, clock: TimerClock, changes: Bytes) -> Result<(), HostError> {
        let changes = self.admit(changes)?;
        let timers = self.timers.entry(node).or_default();
        for change in read_timer_changes(&changes).map_err(broken)? {
            let change = change.map_err(broken)?;
            let timer = Timer::new(clock, change.timestamp, change.key, change.namespace);
            if change.set {
                timers.insert(timer);
            } else {
                timers.remove(&timer);
            }
        }
        Ok(())
    }

    fn now_ms(&mut self) -> i64 {
        self.now_ms
    }

    fn log(&mut self, _: LogLevel, line: &str, _: LogSource) {
        tracing::debug!(line, "log output of an operator during a trial");
    }
}
