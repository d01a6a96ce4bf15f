//! Runs stages of one version of the code, each time in a new instance.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_connector_registry::environment::{secret_names, without_secrets};
use millrace_inspect::StateType;
use millrace_job_core::JobCode;
use millrace_sandbox::{Care, GuestError, OperatorHost, OperatorSpec, Role, StoredStateName};
use millrace_state::split_state_key;
use millrace_types::{EventTime, MIN_EVENT_TIME, NodeId, TenantId, Timer, TimerClock};
use millrace_wire::{BatchBuilder, BatchView, Change};

use super::findings::{Cause, Input, Outputs, Run, RunError};
use super::stages::{SourceRecords, Stage, Topology};
use super::stored::{Entries, KEYED, Stored};
use crate::in_memory::host::{Instance, MemoryHost, timer_batch};
use crate::in_memory::memory::RunMemory;
use crate::in_memory::specs::without_grants;
use crate::planning::bundle_store::BundleStore;

/// A timer may set another timer for ever, so only this many generations fire.
const TIMER_ROUNDS_MAX: usize = 3;

/// Maximum total size of an instance's output, state and timers.
const RUN_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// A replay skips its remaining stages once it holds this much output and state.
const REPLAY_BYTES_MAX: u64 = 32 * 1024 * 1024;

/// The expiry time of the values that a run starts with.
const NEVER: [u8; 8] = i64::MAX.to_le_bytes();

/// The old or the new code.
#[derive(Clone, Copy)]
pub(super) struct Version<'a> {
    pub bundles: &'a BundleStore,
    pub tenant: &'a TenantId,
    pub code: &'a JobCode,
    pub now_ms: i64,
}

/// What a stage has made of the sources' recent records, starting without state.
pub(super) struct Replay<'a> {
    version: Version<'a>,
    stage: &'a Stage,
    pub input: Input,
    /// Whether records have arrived on each of its edges.
    pub has_all_inputs: bool,
    pub run: Run,
}

/// By the uid of each stage's first operator.
pub(super) type Replays<'a> = BTreeMap<String, Replay<'a>>;

impl Replay<'_> {
    /// Runs the stage again, from other state.
    pub async fn rerun(&self, stored: &Stored, input: &Input) -> Run {
        Box::pin(self.version.run(self.stage, stored, input)).await
    }
}

impl<'a> Version<'a> {
    /// Returns whether its tasks get secrets, which it has to do without here.
    fn lacks_secrets(self) -> bool {
        !secret_names(&self.code.env).is_empty()
    }

    /// Passes records through all stages.
    pub async fn replay(self, topology: &'a Topology, records: &SourceRecords) -> Replays<'a> {
        let mut replays = BTreeMap::new();
        let mut outputs = Outputs::new();
        let mut held_bytes = 0;
        for stage in &topology.stages {
            let (input, has_all_inputs) = input_of(stage.head().node, topology, records, &outputs);
            let run = if held_bytes > REPLAY_BYTES_MAX {
                Run::not_started(format!("a trial may hold at most {REPLAY_BYTES_MAX} bytes"))
            } else if input.is_empty() {
                Run::default()
            } else {
                Box::pin(self.run(stage, &Stored::default(), &input)).await
            };

            held_bytes += run.held_bytes;
            if run.error.is_none() {
                outputs.extend(run.outputs.clone());
            }
            replays.insert(stage.head().uid.clone(), Replay { version: self, stage, input, has_all_inputs, run });
        }
        replays
    }

    async fn run(self, stage: &Stage, stored: &Stored, input: &Input) -> Run {
        let memory = RunMemory::with_limit(RUN_BYTES_MAX);
        let mut instance = match self.open(stage, Arc::clone(&memory)).await {
            Ok(instance) => instance,
            Err(message) => return Run::not_started(message),
        };

        // The upgrade waits for this, and every retry would be denied too.
        instance.forbid_retries();

        let mut run = Run::default();
        if let Err(mut error) = drive(&mut instance, stage, stored, input, &mut run).await {
            if instance.has_met_outage() || self.lacks_secrets() {
                error.cause = Cause::Trial;
            }
            run.error = Some(error);
        }

        run.held_bytes += memory.bytes();
        for (node, port, batch) in instance.host_mut().take_output() {
            run.outputs.entry((node, port)).or_default().push(batch);
        }
        run
    }

    async fn open(self, stage: &Stage, memory: Arc<RunMemory>) -> Result<Instance, String> {
        let component = self.code.components.get(&stage.component).ok_or("the bundle lacks a component")?;
        let compiled = self.bundles.compiled(self.tenant, component.digest).await.map_err(|error| error.to_string())?;
        let spec = without_grants(self.code, component, stage.operators.clone(), stage.max_parallelism);

        let mut host = MemoryHost::new(stage.max_parallelism, memory);
        host.environment = without_secrets(&self.code.env);
        host.frozen_ms = Some(self.now_ms);
        host.open(self.bundles.sandbox(), &compiled, spec).await.map_err(|failure| failure.message)
    }
}

/// Returns the error of a stage that has failed in a replay, preferably one that the trial has not caused.
pub(super) fn first_error<'a>(replays: &'a Replays<'_>) -> Option<&'a RunError> {
    let errors = replays.values().filter_map(|replay| replay.run.error.as_ref());
    errors.min_by_key(|error| error.cause == Cause::Trial)
}

/// Returns the records for a node, and whether each of its edges has some.
fn input_of(node: NodeId, topology: &Topology, records: &SourceRecords, outputs: &Outputs) -> (Input, bool) {
    let mut input = Input::new();
    let mut has_all_inputs = true;
    for edge in topology.edges.iter().filter(|edge| edge.target == node) {
        let batches = match topology.sources.get(&edge.source) {
            Some(uid) => records.get(uid).filter(|(format, _)| *format == edge.format).map(|(_, batches)| batches),
            None => outputs.get(&(edge.source, edge.source_port)),
        };
        has_all_inputs &= batches.is_some();
        input.extend(batches.into_iter().flatten().map(|batch| (edge.target_port, batch.clone())));
    }

    // Broadcast records come first, since the keyed ones usually depend on them.
    input.sort_by_key(|(_, batch)| batch.flags().keyed);
    (input, has_all_inputs)
}

async fn restore(instance: &mut Instance, node: NodeId, stored: &Stored) -> Result<(), RunError> {
    let declared = instance.states().to_vec();
    let host = instance.host_mut();

    for (id, state) in (0..).zip(declared) {
        let Some(entries) = stored.states.get(&state.name).filter(|_| state.node == node) else { continue };
        let expiry: &[u8] = if state.expires { &NEVER } else { &[] };
        let mut changes = BatchBuilder::new(KEYED);
        for (key, value) in entries {
            changes.push_change(key, Change::Set(&[expiry, value].concat()));
        }
        host.put(id, changes.finish()).await.map_err(RunError::of_trial)?;
    }

    for timer in &stored.timers {
        host.timers.restore(node, timer).map_err(RunError::of_trial)?;
    }
    Ok(())
}

/// Restores state, delivers the input, takes a snapshot, and then ends the input, so that all windows fire.
async fn drive(
    instance: &mut Instance,
    stage: &Stage,
    stored: &Stored,
    input: &Input,
    run: &mut Run,
) -> Result<(), RunError> {
    restore(instance, stage.head().node, stored).await?;

    // Otherwise a window would put off its fold.
    instance.set_care(Care::Careful).await?;
    for (port, batch) in input {
        instance.process(stage.head().node, *port, batch.as_bytes()).await?;
    }

    instance.pre_barrier().await?;
    instance.flush().await?;
    snapshot(instance, stage.head(), run).await?;

    for operator in &stage.operators {
        fire_timers(instance, operator.node, MIN_EVENT_TIME).await?;
        instance.watermark(operator.node, EventTime::MAX).await?;

        // Of the remaining timers, only those that `finish` sets will fire.
        for timer in timers_of(instance, operator.node) {
            remove_timer(instance, operator.node, &timer);
        }
        instance.finish(operator.node).await?;
        fire_timers(instance, operator.node, EventTime::MAX).await?;
    }
    Ok(instance.pre_barrier().await?)
}

/// Records an operator's state as an upgrade would hand it over.
async fn snapshot(instance: &mut Instance, operator: &OperatorSpec, run: &mut Run) -> Result<(), RunError> {
    let declared = instance.states().to_vec();
    for (id, state) in (0..).zip(declared) {
        if state.node != operator.node {
            continue;
        }
        let Some(state_type) = StateType::of_json(&state.name, &state.fingerprint) else { continue };

        let mut entries = instance.host_mut().entries(id).await.map_err(RunError::of_trial)?;
        if state.expires {
            for value in entries.values_mut() {
                value.drain(..NEVER.len().min(value.len()));
            }
        }
        let name = StoredStateName { uid: operator.uid.clone(), name: state.name, fingerprint: state.fingerprint };
        run.held_bytes += fold_waiting(instance, operator.node, &name, &mut entries).await?;

        for (state_key, value) in &entries {
            if let Some(entry) = split_state_key(state_key).and_then(|(_, sub_key)| state_type.show(sub_key, value)) {
                run.structure.add(&name.name, &entry.value);
                run.structure.add(&format!("key in {}", name.name), entry.entry.as_deref().unwrap_or("null"));
            }
        }
        run.stored.states.insert(name.name, entries);
    }

    run.stored.timers = timers_of(instance, operator.node).into_iter().collect();
    Ok(())
}

/// Folds the records that wait in windows. Returns the size of the results.
async fn fold_waiting(
    instance: &mut Instance,
    node: NodeId,
    name: &StoredStateName,
    entries: &mut Entries,
) -> Result<u64, GuestError> {
    let Some(mut guest) = instance.stored_state() else { return Ok(0) };
    if guest.role_of(&name.uid).await? != Role::FoldingWindow {
        return Ok(0);
    }

    let mut batch = BatchBuilder::new(KEYED);
    for (key, value) in &*entries {
        batch.push(None, Some(key), value);
    }
    let folded: BatchView = guest.fold_waiting(node, name, &batch.finish_view()).await?;

    // A row without a value stands for a window whose fold has failed. That window keeps its records.
    for row in folded.rows().filter(|row| !row.payload.is_empty()) {
        entries.insert(row.key.unwrap_or_default().to_vec(), row.payload.to_vec());
    }
    Ok(folded.byte_len() as u64)
}

/// Returns an operator's timers of both clocks, the earliest first.
fn timers_of(instance: &mut Instance, node: NodeId) -> Vec<Timer> {
    let service = &instance.host_mut().timers;
    let mut timers: Vec<Timer> = service.all(node, TimerClock::EventTime).collect();
    timers.extend(service.all(node, TimerClock::ProcessingTime));

    timers.sort_by(|one, other| (one.timestamp(), one).cmp(&(other.timestamp(), other)));
    timers
}

/// Returns whether the timer was set.
fn remove_timer(instance: &mut Instance, node: NodeId, timer: &Timer) -> bool {
    let service = &mut instance.host_mut().timers;
    let bytes_before = service.bytes();
    service.delete(node, timer.clock(), timer.timestamp(), timer.key(), timer.namespace());
    service.bytes() < bytes_before
}

async fn fire_timers(instance: &mut Instance, node: NodeId, mut watermark: EventTime) -> Result<(), GuestError> {
    for _ in 0..TIMER_ROUNDS_MAX {
        for timer in timers_of(instance, node) {
            // An earlier timer may have deleted this one.
            if !remove_timer(instance, node, &timer) {
                continue;
            }

            let clock = timer.clock();
            match clock {
                TimerClock::EventTime => watermark = watermark.max(timer.timestamp()),
                TimerClock::ProcessingTime => instance.host_mut().pass_time_of(&timer),
            }
            instance.timers(node, clock, watermark, &timer_batch(&[timer])).await?;
        }
    }
    Ok(())
}
