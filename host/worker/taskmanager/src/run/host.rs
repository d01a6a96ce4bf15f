//! The host functions for the operators of one guest segment: output, state, timers, log.
//!
//! The host holds all data that must outlive an instance, and passes from each instance to its replacement.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_protocol::{DataCounter, DeclaredStates, OperatorCounter, TaskGauge, WatermarkSettings};
use millrace_sandbox::{GuestEnvironment, HostError, LogLevel, LogSource, OperatorHost, REJECTED_PORT};
use millrace_state::{EntryKeys, Journal, SegmentStates, StateDescriptor, StateError, StateId, TimerKey};
use millrace_types::{Accumulated, EventTime, Failure, FailureKind, NodeId, RECORD_BYTES_MAX, Timer, TimerClock};
use millrace_wire::{BatchError, BatchView, Change, read_changes, read_timer_changes};

use crate::allowance::StateSize;
use crate::log::Level;
use crate::run::effects::{Effect, HeldEffects};
use crate::run::outlet::Outlet;
use crate::run::rejected::Rejected;
use crate::run::shared::{TaskError, TaskShared, wall_clock_ms};
use crate::run::snapshot::OperatorParts;
use crate::run::state::{Effort, FEW_KEYS_MAX, GuestState, StateAccess};
use crate::run::time_unit::TimeUnitCheck;
use crate::sampler::GuestSample;

pub(crate) struct SegmentHost {
    pub outlet: Outlet,
    pub state: StateAccess,
    pub rejected: Rejected,
    /// Set during a careful call.
    held: Option<HeldEffects>,
    /// The states of all operators, also while an instance runs only some of them.
    pub declared: BTreeMap<StateId, millrace_sandbox::StateDescriptor>,
    /// The time that the guest sees instead of the wall clock.
    pub frozen_ms: Option<i64>,
    pub watermarks: WatermarkSettings,
    /// Whether the guest has emitted a watermark that is too far in the future.
    pub has_ignored_watermark: bool,
    time_units: TimeUnitCheck,
    states: SegmentStates,
    /// The operator that owns each state, indexed by the guest's state number.
    state_owners: Vec<NodeId>,
    /// The segment's operators, by node: uid and name.
    operators: BTreeMap<NodeId, (String, String)>,
    /// Name of the segment in log lines.
    label: String,
    charge: StateCharge,
    shared: Arc<TaskShared>,
}

/// The size with which a segment's state counts for its task and tenant, until this is dropped.
struct StateCharge {
    size: StateSize,
    shared: Arc<TaskShared>,
}

impl StateCharge {
    /// Returns whether the state has grown.
    fn resize(&mut self, size: StateSize) -> bool {
        let before = std::mem::replace(&mut self.size, size);
        self.shared.allowance.resize(before, size);
        self.shared.metrics.adjust(TaskGauge::StateMemoryBytes, before.memory, size.memory);
        self.shared.metrics.adjust(TaskGauge::StateDiskBytes, before.disk, size.disk);
        size.memory > before.memory || size.disk > before.disk
    }
}

impl Drop for StateCharge {
    fn drop(&mut self) {
        // The gauges keep their values for the task's last report of usage.
        self.shared.allowance.resize(self.size, StateSize::default());
    }
}

impl SegmentHost {
    pub(crate) fn new(
        outlet: Outlet,
        state: GuestState,
        operators: BTreeMap<NodeId, (String, String)>,
        shared: Arc<TaskShared>,
    ) -> Self {
        let label = label(&operators);
        let states = SegmentStates::default();
        let state_owners = Vec::new();
        let (rejected, charge) =
            (Rejected::default(), StateCharge { size: StateSize::default(), shared: shared.clone() });
        let state = StateAccess::new(state, Arc::clone(&shared));
        Self {
            outlet,
            state,
            rejected,
            held: None,
            declared: BTreeMap::new(),
            frozen_ms: None,
            watermarks: WatermarkSettings::default(),
            has_ignored_watermark: false,
            time_units: TimeUnitCheck::default(),
            states,
            state_owners,
            operators,
            label,
            charge,
            shared,
        }
    }

    /// Makes room for the state and timers, and counts them for the tenant. Fails if they have grown beyond a quota.
    pub(crate) async fn account_for_state(&mut self) -> Result<(), Failure> {
        self.state.make_room().await?;
        let mut state = self.state.lock();
        let has_grown = self.charge.resize(state.size());
        let Some((excess, _)) = has_grown.then(|| self.shared.allowance.check_state().err()).flatten() else {
            return Ok(());
        };
        // The size may include entries that were replaced.
        state.backend.shrink_by(excess);
        self.charge.resize(state.size());
        self.shared.allowance.check_state().map_err(|(_, failure)| *failure)
    }

    /// Renames operators.
    pub(crate) fn rename(&mut self, names: &BTreeMap<NodeId, String>) {
        for (node, (_, name)) in &mut self.operators {
            if let Some(other) = names.get(node) {
                name.clone_from(other);
            }
        }
        self.label = label(&self.operators);
    }

    /// Checks that instances with these states can replace the running ones.
    pub(crate) fn check_states(&self, states: &DeclaredStates) -> Result<(), StateError> {
        let uids = self.operators.values().map(|(uid, _)| uid);
        let declared = uids.filter_map(|uid| Some((uid, states.get(uid)?)));
        self.state.lock().backend.check_segment(declared.flat_map(|(uid, states)| {
            states.iter().map(move |state| StateDescriptor {
                uid: uid.clone(),
                name: state.name.clone(),
                fingerprint: state.fingerprint.clone(),
                kind: state.kind,
                expires: state.expires,
            })
        }))
    }

    /// Registers the states that a newly opened instance declares.
    pub(crate) async fn bind_states(&mut self, states: &[millrace_sandbox::StateDescriptor]) -> Result<(), Failure> {
        let uid = |node: NodeId| self.operators.get(&node).map(|(uid, _)| uid.clone()).unwrap_or_default();
        let descriptors = states.iter().map(|state| StateDescriptor {
            uid: uid(state.node),
            name: state.name.clone(),
            fingerprint: state.fingerprint.clone(),
            kind: state.kind,
            expires: state.expires,
        });
        let descriptors: Vec<_> = descriptors.collect();
        let opened = self.state.call(Effort::Much, |state| {
            state.backend.sweep(wall_clock_ms(), 0);
            Ok(state.backend.open_segment(descriptors)?)
        });
        self.states = opened.await?;
        self.state_owners = states.iter().map(|state| state.node).collect();
        self.declared.extend((0..).map_while(|number| self.states.resolve(number).ok()).zip(states.iter().cloned()));
        Ok(())
    }

    /// Begins a call whose effects [`Self::release`] or [`Self::undo`] decides about.
    pub(crate) fn hold(&mut self, journal: Journal) {
        self.held = Some(HeldEffects::default());
        self.state.lock().journal = Some(journal);
    }

    /// Lets the call take effect. Returns its output, which the caller has to pass on: node, port and rows.
    pub(crate) async fn release(&mut self) -> Result<Vec<(NodeId, u32, BatchView)>, TaskError> {
        self.state.lock().journal = None;
        let mut output = Vec::new();
        for (node, effect) in self.held.take().unwrap_or_default().in_order {
            let done = match effect {
                Effect::Rows { port, batch } => {
                    output.push((node, port, batch));
                    Ok(())
                }
                Effect::Watermark(timestamp) => self.emit_watermark(node, timestamp),
                Effect::Timers { clock, changes } => self.set_timers(node, clock, changes.into_bytes()).await,
                Effect::Accumulated { name, added } => self.accumulate(node, &name, added),
            };
            done.map_err(|error| self.shared.guest_failed(Failure::new(FailureKind::Contract, error.to_string())))?;
        }
        Ok(output)
    }

    /// Undoes the call, and returns what it has read. `None` if it has changed too much for that: the task has to fail.
    pub(crate) async fn undo(&mut self) -> Result<Option<EntryKeys>, Failure> {
        self.held = None;
        self.state
            .call(Effort::Much, |state| Ok(state.journal.take().unwrap_or_default().undo(&mut state.backend)?))
            .await
    }

    fn hold_back(&mut self, node: NodeId, effect: Effect) -> Result<(), HostError> {
        self.held.get_or_insert_default().push(node, effect).map_err(|failure| self.refuse(Some(node), failure))
    }

    /// Returns the state of the segment's operators at a barrier, by uid. The guest must have flushed.
    pub(crate) async fn seal(&mut self) -> Result<BTreeMap<String, OperatorParts>, Failure> {
        let has_changes_on_disk = self.state.lock().backend.disk().is_some_and(|disk| disk.has_changes());
        let effort = if has_changes_on_disk { Effort::Much } else { Effort::Little };
        let parts = self.state.call(effort, GuestState::seal).await?;
        self.charge.resize(self.state.lock().size());
        Ok(parts)
    }

    /// Removes and returns an operator's first timers up to a time. An empty result means that none is due.
    pub(crate) async fn due_timers(
        &mut self,
        node: NodeId,
        clock: TimerClock,
        upto: EventTime,
        count_max: usize,
    ) -> Result<Vec<Timer>, Failure> {
        if !self.state.lock().may_have_due(node, clock, upto) {
            return Ok(Vec::new());
        }
        self.state.call(Effort::Much, move |state| state.due_timers(node, clock, upto, count_max)).await
    }

    /// Fails the guest's call, and keeps the full cause for the task's failure.
    fn fail(&self, node: Option<NodeId>, error: TaskError) -> HostError {
        let name = node.and_then(|node| self.operators.get(&node)).map(|(_, name)| name);
        let (error, refusal) = match (error, name) {
            (TaskError::Failed(failure), name) => {
                let refusal = HostError::Contract(failure.message.clone());
                let failure = match name {
                    Some(name) => failure.in_operator(name),
                    None => failure,
                };
                (TaskError::Failed(failure), refusal)
            }
            (TaskError::PeerGone(failure), _) => {
                let refusal = HostError::Failed(failure.message.clone());
                (TaskError::PeerGone(failure), refusal)
            }
            (TaskError::Moved, _) => (TaskError::Moved, HostError::Failed("the task has moved".to_owned())),
        };
        self.shared.blame(error);
        refusal
    }

    /// Counts an access to a state, for the operator that owns it.
    fn count(&self, state: u32, counter: OperatorCounter, more: usize) {
        let owner = usize::try_from(state).ok().and_then(|state| self.state_owners.get(state));
        if let Some(operator) = owner.and_then(|node| self.shared.metrics.operator(*node)) {
            operator.add(counter, more as u64);
        }
    }

    fn refuse(&self, node: Option<NodeId>, failure: impl Into<Failure>) -> HostError {
        self.fail(node, TaskError::Failed(failure.into()))
    }

    fn parse(&self, node: Option<NodeId>, call: &str, batch: Bytes) -> Result<BatchView, HostError> {
        let view = BatchView::parse(batch).and_then(|view| view.check_record_limit(RECORD_BYTES_MAX).map(|()| view));
        view.map_err(|error| self.refuse(node, bad_batch(call, &error)))
    }
}

fn bad_batch(call: &str, error: &BatchError) -> Failure {
    Failure::new(FailureKind::Contract, format!("`{call}` got a malformed batch: {error}"))
        .with_remedy("build the component with the SDK for this Millrace version")
}

#[async_trait]
impl OperatorHost for SegmentHost {
    fn environment(&self) -> Arc<GuestEnvironment> {
        self.shared.variables().resolved
    }

    fn guest_options(&self) -> Vec<String> {
        let future = self.watermarks.future_ms_max.map(|ms| format!("millrace.future-ms-max={ms}"));
        let restored = self.watermarks.restored_max.map(|time| format!("millrace.restored-watermark-max={time}"));
        future.into_iter().chain(restored).collect()
    }

    async fn emit(&mut self, node: NodeId, port: u32, batch: Bytes) -> Result<(), HostError> {
        let batch = self.parse(Some(node), "emit", batch)?;
        if port == REJECTED_PORT {
            return self.rejected.add(&batch).map_err(|failure| self.refuse(Some(node), failure));
        }
        if self.held.is_some() {
            return self.hold_back(node, Effect::Rows { port, batch });
        }
        match self.outlet.emit(node, port, batch).await {
            Ok(()) => Ok(()),
            Err(error) => Err(self.fail(Some(node), error)),
        }
    }

    fn emit_watermark(&mut self, node: NodeId, timestamp: i64) -> Result<(), HostError> {
        if !self.operators.contains_key(&node) {
            let message = format!("emitted a watermark of node {node}, which does not run in this instance");
            return Err(self.refuse(None, Failure::new(FailureKind::Contract, message)));
        }
        if self.held.is_some() {
            return self.hold_back(node, Effect::Watermark(timestamp));
        }

        if let Some(unit) = self.time_units.wrong_unit(node, timestamp) {
            self.shared.metrics.add_count(node, &format!("{}.{unit}", DataCounter::WrongTimeUnits.name()), 1);
        }

        // The SDKs apply this limit to each record. Older bundles and custom generators may exceed it.
        let limit = self.watermarks.future_ms_max.map(|ms| wall_clock_ms().saturating_add_unsigned(ms));
        if limit.is_some_and(|limit| timestamp > limit) && timestamp < EventTime::MAX {
            self.has_ignored_watermark = true;
            self.shared.metrics.add_count(node, DataCounter::FutureTimestamps.name(), 1);
            // The call still shows that the split is not idle.
            self.outlet.emit_watermark(node, EventTime::MIN);
            return Ok(());
        }

        self.outlet.emit_watermark(node, timestamp);
        Ok(())
    }

    async fn get(&mut self, state: u32, keys: Bytes) -> Result<Vec<u8>, HostError> {
        let keys = self.parse(None, "get", keys)?;
        self.count(state, OperatorCounter::StateReads, keys.len());
        let id = self.states.resolve(state);
        let answer = self.state.call(Effort::of_keys(keys.len()), move |state| Ok(state.get(id?, &keys)?)).await;
        answer.map(Vec::from).map_err(|error| self.refuse(None, error))
    }

    async fn scan(
        &mut self,
        state: u32,
        prefix: &[u8],
        after: Option<&[u8]>,
        max_bytes: u32,
    ) -> Result<Vec<u8>, HostError> {
        let (id, prefix, after) = (self.states.resolve(state), prefix.to_vec(), after.map(<[u8]>::to_vec));
        let effort = if prefix.is_empty() { Effort::Much } else { Effort::Little };
        let answer =
            self.state.call(effort, move |state| Ok(state.scan(id?, &prefix, after.as_deref(), max_bytes)?)).await;
        answer.map(Vec::from).map_err(|error| self.refuse(None, error))
    }

    async fn put(&mut self, state: u32, changes: Bytes) -> Result<(), HostError> {
        self.count(state, OperatorCounter::FlushBytes, changes.len());
        let changes = self.parse(None, "put", changes)?;
        let is_short = changes.len() <= FEW_KEYS_MAX
            && read_changes(&changes)
                .is_ok_and(|rows| rows.flatten().all(|(_, change)| !matches!(change, Change::DeletePrefix)));
        let id = self.states.resolve(state);
        let put = self.state.call(if is_short { Effort::Little } else { Effort::Much }, move |state| {
            state.put(id?, &changes)?;
            state.backend.sweep(wall_clock_ms(), changes.len());
            Ok(())
        });
        put.await.map_err(|failure| self.refuse(None, failure))?;
        self.account_for_state().await.map_err(|failure| self.refuse(None, failure))
    }

    async fn set_timers(&mut self, node: NodeId, clock: TimerClock, changes: Bytes) -> Result<(), HostError> {
        if !self.operators.contains_key(&node) {
            let message = format!("set timers of node {node}, which does not run in this instance");
            return Err(self.refuse(None, Failure::new(FailureKind::Contract, message)));
        }
        let changes = self.parse(Some(node), "set-timers", changes)?;
        if self.held.is_some() {
            return self.hold_back(node, Effect::Timers { clock, changes });
        }
        let set = self.state.call(Effort::of_keys(changes.len()), move |state| {
            let malformed = |error| bad_batch("set-timers", &error);
            let mut latest = None;
            for change in read_timer_changes(&changes).map_err(malformed)? {
                let change = change.map_err(malformed)?;
                let timer =
                    TimerKey { clock, timestamp: change.timestamp, key: change.key, namespace: change.namespace };
                state.change_timer(node, timer, change.set)?;

                // A timer at the end of time waits for the end of the input, not for a watermark.
                if change.set && clock == TimerClock::EventTime && change.timestamp < EventTime::MAX {
                    latest = latest.max(Some(change.timestamp));
                }
            }
            Ok(latest)
        });
        let latest = set.await.map_err(|failure| self.refuse(Some(node), failure))?;
        if let Some((operator, latest)) = self.shared.metrics.operator(node).zip(latest) {
            operator.note_event_timer(latest);
        }
        self.account_for_state().await.map_err(|failure| self.refuse(Some(node), failure))
    }

    fn accumulate(&mut self, node: NodeId, name: &str, added: Accumulated) -> Result<(), HostError> {
        if self.held.is_some() {
            return self.hold_back(node, Effect::Accumulated { name: name.to_owned(), added });
        }
        let Some(operator) = self.shared.metrics.operator(node).filter(|_| self.operators.contains_key(&node)) else {
            let message = format!("added to an accumulator of node {node}, which does not run in this instance");
            return Err(self.refuse(None, Failure::new(FailureKind::Contract, message)));
        };
        let result = operator.accumulate(name, added);
        result.map_err(|error| {
            let failure = Failure::new(FailureKind::Contract, error.to_string());
            self.refuse(
                Some(node),
                failure.with_remedy("use a few fixed accumulator names, and emit other data as records"),
            )
        })
    }

    fn finished_requests(&self) -> Option<Arc<AtomicU64>> {
        Some(Arc::clone(&self.shared.metrics.finished_requests))
    }

    fn wants_sample(&self) -> bool {
        let metrics = &self.shared.metrics;
        // Skip the sample just after backpressure. The time slice ended during the wait, so the stack would show where
        // the guest waited, not where it works.
        metrics.sampler.is_wanted() && !metrics.has_just_waited_for_room()
    }

    fn sampled(&mut self, call: &'static str, node: Option<NodeId>, mut functions: Vec<String>) {
        functions.insert(0, format!("`{call}`"));
        self.shared.metrics.sampler.take(GuestSample { node, frames: functions });
    }

    fn now_ms(&mut self) -> i64 {
        self.frozen_ms.unwrap_or_else(wall_clock_ms)
    }

    fn log(&mut self, level: LogLevel, line: &str, from: LogSource) {
        let level = match level {
            LogLevel::Error => Level::Error,
            LogLevel::Warn => Level::Warn,
            LogLevel::Info => Level::Info,
            LogLevel::Debug => Level::Debug,
        };
        match from {
            LogSource::Log | LogSource::Host => self.shared.line(level, &self.label, line),
            LogSource::Stdout => self.shared.line(level, &self.label, &format!("stdout: {line}")),
            LogSource::Stderr => self.shared.line(level, &self.label, &format!("stderr: {line}")),
        }
    }
}

/// Returns the name of a segment in log lines.
fn label(operators: &BTreeMap<NodeId, (String, String)>) -> String {
    let names: Vec<_> = operators.values().map(|(_, name)| name.as_str()).collect();
    names.join(" -> ")
}

#[cfg(test)]
mod tests;
