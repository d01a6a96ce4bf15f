//! Runs stages of one version of the code, each time in a new instance.

use std::collections::BTreeMap;

use millrace_connector_registry::environment::{secret_names, without_secrets};
use millrace_inspect::StateType;
use millrace_job_core::JobCode;
use millrace_sandbox::{
    Care, GuestError, GuestErrorKind, OpenSpec, OperatorInstance, OperatorSpec, Role, StoredStateName,
};
use millrace_state::split_state_key;
use millrace_types::{
    BATCH_BYTES, EventTime, Grants, MIN_EVENT_TIME, NodeId, RECORD_BYTES_MAX, STATE_CACHE_BYTES, SandboxLimits,
    TenantId, Timer, TimerClock,
};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};

use super::findings::{Input, Run, RunError};
use super::host::{KEYED, Outputs, TrialHost};
use super::stages::{SourceRecords, Stage, Topology};
use super::stored::{Entries, Stored};
use crate::planning::bundle_store::BundleStore;

/// A timer may set another timer for ever, so only this many generations fire.
const TIMER_ROUNDS_MAX: usize = 3;

/// A replay skips its remaining stages once it holds this much output and state.
const REPLAY_BYTES_MAX: usize = 32 * 1024 * 1024;

/// The expiry time of the values that a run starts with.
const NEVER: [u8; 8] = i64::MAX.to_le_bytes();

type Instance = OperatorInstance<TrialHost>;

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

impl Replay<'_> {
    /// Runs the stage again, from other state.
    pub async fn rerun(&self, stored: &Stored, input: &Input) -> Run {
        Box::pin(self.version.run(self.stage, stored, input)).await
    }
}

impl<'a> Version<'a> {
    /// Returns whether its tasks get secrets, which it has to do without here.
    pub fn lacks_secrets(self) -> bool {
        !secret_names(&self.code.env).is_empty()
    }

    /// Passes records through all stages. Returns the results by the uid of each stage's first operator.
    pub async fn replay(self, topology: &'a Topology, records: &SourceRecords) -> BTreeMap<String, Replay<'a>> {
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

            held_bytes += run.written_bytes;
            if run.error.is_none() {
                outputs.extend(run.outputs.clone());
            }
            replays.insert(stage.head().uid.clone(), Replay { version: self, stage, input, has_all_inputs, run });
        }
        replays
    }

    async fn run(self, stage: &Stage, stored: &Stored, input: &Input) -> Run {
        let mut instance = match self.open(stage).await {
            Ok(instance) => instance,
            Err(message) => return Run::not_started(message),
        };
        restore(&mut instance, stage.head().node, stored);

        let mut run = Run::default();
        if let Err(error) = drive(&mut instance, stage, input, &mut run).await {
            use GuestErrorKind::{MissingImport, Panic, Returned, Startup, Trap, Unflushed};
            let is_thrown = matches!(error.kind, Trap | Panic | Returned | Unflushed | MissingImport | Startup);
            let is_of_code = is_thrown && !instance.has_met_outage() && !self.lacks_secrets();
            run.error = Some(RunError { is_of_code, message: error.message });
        }

        let host = instance.into_host();
        Run { outputs: host.outputs, written_bytes: host.written_bytes, ..run }
    }

    async fn open(self, stage: &Stage) -> Result<Instance, String> {
        let component = self.code.components.get(&stage.component).ok_or("the bundle lacks a component")?;
        let compiled = self.bundles.compiled(self.tenant, component.digest).await.map_err(|error| error.to_string())?;
        let spec = OpenSpec {
            args: self.code.args.clone(),
            default_parallelism: self.code.default_parallelism,
            graph_digest: component.has_builder.then_some(self.code.graph_digest),
            operators: stage.operators.clone(),
            subtask: 0,
            parallelism: 1,
            max_parallelism: stage.max_parallelism,
            batch_bytes: BATCH_BYTES,
            record_bytes_max: RECORD_BYTES_MAX,
            state_cache_bytes: STATE_CACHE_BYTES,
            limits: SandboxLimits { grants: Grants::default(), ..component.limits.clone() },
        };
        let environment = without_secrets(&self.code.env);
        let host = Box::new(TrialHost { now_ms: self.now_ms, environment, ..TrialHost::default() });
        Box::pin(self.bundles.sandbox().open(&compiled, spec, host)).await.map_err(|error| error.message)
    }
}

/// Returns the error of a stage that has failed in a replay.
pub(super) fn first_error<'a>(replays: &'a BTreeMap<String, Replay<'_>>) -> Option<&'a RunError> {
    replays.values().find_map(|replay| replay.run.error.as_ref())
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

fn restore(instance: &mut Instance, node: NodeId, stored: &Stored) {
    let mut states = Vec::new();
    for state in instance.states() {
        let expiry: &[u8] = if state.expires { &NEVER } else { &[] };
        let entries = stored.states.get(&state.name).filter(|_| state.node == node).into_iter().flatten();
        states.push(entries.map(|(key, value)| (key.clone(), [expiry, value].concat())).collect());
    }

    let host = instance.host_mut();
    host.states = states;
    host.timers.insert(node, stored.timers.clone());
}

/// Delivers the input, takes a snapshot, and then ends the input, so that all windows fire.
async fn drive(instance: &mut Instance, stage: &Stage, input: &Input, run: &mut Run) -> Result<(), GuestError> {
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
        instance.host_mut().timers.remove(&operator.node);
        instance.finish(operator.node).await?;
        fire_timers(instance, operator.node, EventTime::MAX).await?;
    }
    instance.pre_barrier().await
}

/// Records an operator's state as an upgrade would hand it over.
async fn snapshot(instance: &mut Instance, operator: &OperatorSpec, run: &mut Run) -> Result<(), GuestError> {
    let declared = instance.states().to_vec();
    for (id, state) in declared.into_iter().enumerate() {
        if state.node != operator.node {
            continue;
        }
        let Some(state_type) = StateType::of_json(&state.name, &state.fingerprint) else { continue };

        let mut entries = instance.host_mut().states[id].clone();
        if state.expires {
            for value in entries.values_mut() {
                value.drain(..NEVER.len().min(value.len()));
            }
        }
        let name = StoredStateName { uid: operator.uid.clone(), name: state.name, fingerprint: state.fingerprint };
        fold_waiting(instance, operator.node, &name, &mut entries).await?;

        for (state_key, value) in &entries {
            if let Some(entry) = split_state_key(state_key).and_then(|(_, sub_key)| state_type.show(sub_key, value)) {
                run.structure.add(&name.name, &entry.value);
                run.structure.add(&format!("key in {}", name.name), entry.entry.as_deref().unwrap_or("null"));
            }
        }
        run.stored.states.insert(name.name, entries);
    }

    run.stored.timers = instance.host_mut().timers.entry(operator.node).or_default().clone();
    Ok(())
}

async fn fold_waiting(
    instance: &mut Instance,
    node: NodeId,
    name: &StoredStateName,
    entries: &mut Entries,
) -> Result<(), GuestError> {
    let Some(mut guest) = instance.stored_state() else { return Ok(()) };
    if guest.role_of(&name.uid).await? != Role::FoldingWindow {
        return Ok(());
    }

    let mut batch = BatchBuilder::new(KEYED);
    for (key, value) in &*entries {
        batch.push(None, Some(key), value);
    }
    let folded: BatchView = guest.fold_waiting(node, name, &batch.finish_view()).await?;
    instance.host_mut().written_bytes += folded.byte_len();

    // A row without a value stands for a window whose fold has failed. That window keeps its records.
    for row in folded.rows().filter(|row| !row.payload.is_empty()) {
        entries.insert(row.key.unwrap_or_default().to_vec(), row.payload.to_vec());
    }
    Ok(())
}

async fn fire_timers(instance: &mut Instance, node: NodeId, mut watermark: EventTime) -> Result<(), GuestError> {
    for _ in 0..TIMER_ROUNDS_MAX {
        let mut timers: Vec<Timer> = instance.host_mut().timers.entry(node).or_default().iter().cloned().collect();
        timers.sort_by_key(Timer::timestamp);

        for timer in timers {
            let host = instance.host_mut();
            // An earlier timer may have deleted this one.
            if !host.timers.entry(node).or_default().remove(&timer) {
                continue;
            }
            match timer.clock() {
                TimerClock::EventTime => watermark = watermark.max(timer.timestamp()),
                TimerClock::ProcessingTime => host.now_ms = host.now_ms.max(timer.timestamp().saturating_add(1)),
            }

            let mut due = BatchBuilder::new(BatchFlags { timestamped: true, keyed: true });
            due.push(Some(timer.timestamp()), Some(timer.key()), timer.namespace());
            instance.timers(node, timer.clock(), watermark, &due.finish()).await?;
        }
    }
    Ok(())
}
