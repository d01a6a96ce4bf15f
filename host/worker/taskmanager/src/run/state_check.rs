//! Lets new code read the state that other code has written, before it takes over.
//!
//! This is for components whose fingerprints say nothing of their types (`sdk/wit/diagnostics`). The code runs in an
//! instance of its own, and gets the state a part at a time, so the task can go on meanwhile.

use std::sync::Arc;
use std::time::Duration;

use millrace_connector_registry::environment::without_secrets;
use millrace_protocol::StateReaderCode;
use millrace_sandbox::{
    CompiledComponent, GuestError, GuestErrorKind, Role, Sandbox, StateReader, StoredState, StoredStateName,
};
use millrace_state::StateId;
use millrace_types::{Failure, FailureKind, NodeId};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};

use crate::open_instances::{OpenInstances, Opening};
use crate::run::shared::{TaskShared, wall_clock_ms};
use crate::run::state::{Effort, StateAccess};

pub(crate) const KEYED: BatchFlags = BatchFlags { timestamped: false, keyed: true };

/// How much state the code gets at once, in bytes.
const PART_BYTES: u32 = 256 * 1024;

/// Maximum number of an operator's timers, for each clock, whose keys are read.
const TIMERS_MAX: usize = 1_000;

/// How often, and at which interval, a check tries to get an instance. The checks of a job's tasks compete for them.
const OPENINGS_MAX: u32 = 100;
const OPENING_INTERVAL: Duration = Duration::from_millis(300);

/// What the operators of a guest segment have stored.
pub(crate) struct StoredSegment {
    pub state: StateAccess,
    /// Recent records with their keys, by node and port.
    pub inputs: Vec<(NodeId, u32, BatchView)>,
    /// The windows whose waiting records the running code will fold at the barrier.
    pub folding: Vec<NodeId>,
}

/// Returns the entries that have not expired, without their expiry times.
pub(crate) fn readable<'a>(entries: impl Iterator<Item = (&'a [u8], &'a [u8])>, expires: bool) -> BatchView {
    let (mut batch, now) = (BatchBuilder::new(KEYED), wall_clock_ms());
    for (key, value) in entries {
        match value.split_first_chunk().filter(|_| expires) {
            Some((expiry, _)) if i64::from_le_bytes(*expiry) <= now => {}
            Some((_, value)) => batch.push(None, Some(key), value),
            None => batch.push(None, Some(key), value),
        }
    }
    batch.finish_view()
}

fn refusal(what: &str, uid: &str, error: GuestError) -> Failure {
    if error.kind == GuestErrorKind::Cancelled {
        return error.into();
    }
    let message = format!("the code cannot restore {what} of the operator \"{uid}\": {}", error.message);
    Failure::new(FailureKind::InvalidApplication, message).with_remedy(
        "keep the operator's key and value types, or make the new code read the old types too. To start the operator \
         without state, give it another uid and add --allow-non-restored-state",
    )
}

pub(crate) fn unreadable(state: &StoredStateName, error: GuestError) -> Failure {
    refusal(&format!("the state \"{}\"", state.name), &state.uid, error)
}

async fn open_with_retries(
    sandbox: &Sandbox,
    component: &CompiledComponent,
    code: &StateReaderCode,
) -> Result<Option<StateReader>, Failure> {
    // The instance writes to the process's log, where nothing would redact a secret.
    let environment = without_secrets(&code.env);
    let input = (code.args.as_slice(), code.default_parallelism);

    let mut openings = 1..OPENINGS_MAX;
    loop {
        match sandbox.open_state_reader(component, input, Arc::clone(&environment), &code.component.limits).await {
            Err(error)
                if matches!(error.kind, GuestErrorKind::Capacity | GuestErrorKind::Memory)
                    && openings.next().is_some() =>
            {
                tokio::time::sleep(OPENING_INTERVAL).await;
            }
            opened => return Ok(opened?),
        }
    }
}

/// Fails unless the code can go on with what the segments have stored.
pub(crate) async fn check(
    open_instances: &OpenInstances,
    task: &TaskShared,
    component: &CompiledComponent,
    code: &StateReaderCode,
    segments: &[StoredSegment],
) -> Result<(), Failure> {
    let opening = Opening {
        tenant: component.tenant(),
        job: task.attempt.job,
        limits: &code.component.limits,
        state_bytes: task.allowance.state_memory_bytes(),
        earlier_memory_bytes: None,
    };
    let open = Box::pin(open_with_retries(open_instances.sandbox(), component, code));
    let Some(mut reader) = open_instances.open_in_turn(opening, open).await? else { return Ok(()) };

    let mut stored = reader.stored_state();
    for StoredSegment { state, inputs, folding } in segments {
        let uids = state.lock().uids.clone();
        for (node, uid) in uids {
            if stored.role_of(&uid).await? == Role::None {
                continue;
            }
            let all: Vec<_> = state.lock().backend.states().map(|(id, of)| (id, of.clone())).collect();
            let mut has_entries = false;
            for (id, of) in all.into_iter().filter(|(_, of)| of.uid == uid) {
                let name = StoredStateName { uid: of.uid, name: of.name, fingerprint: of.fingerprint };
                has_entries |=
                    check_state(&mut stored, state, (id, of.expires), &name, folding.contains(&node)).await?;
            }
            let timers = state.call(Effort::Much, move |state| state.some_timers(node, TIMERS_MAX)).await?;
            let mut keys = BatchBuilder::new(KEYED);
            timers.iter().for_each(|timer| keys.push(None, Some(timer.key()), &[]));
            stored.check_keys(&uid, &keys.finish_view()).await.map_err(|error| refusal("the timers", &uid, error))?;
            let has_keys_to_lose = !code.may_change_keys && (has_entries || !timers.is_empty());
            for (_, port, rows) in inputs.iter().filter(|(of, ..)| *of == node && has_keys_to_lose) {
                stored.check_input(&uid, *port, rows).await.map_err(|error| refusal("the state", &uid, error))?;
            }
        }
    }
    Ok(())
}

/// Returns whether the state has entries.
async fn check_state(
    stored: &mut StoredState<'_>,
    state: &StateAccess,
    (id, expires): (StateId, bool),
    name: &StoredStateName,
    will_be_folded: bool,
) -> Result<bool, Failure> {
    let mut parts = Parts::of(id);
    while let Some(part) = parts.next(state).await? {
        let entries = readable(part.rows().map(|row| (row.key.unwrap_or_default(), row.payload)), expires);
        stored.check_entries(name, &entries, will_be_folded).await.map_err(|error| unreadable(name, error))?;
    }
    Ok(parts.after.is_some())
}

/// Reads the entries of a state, a part at a time.
pub(crate) struct Parts {
    state: StateId,
    prefix: Vec<u8>,
    after: Option<Vec<u8>>,
}

impl Parts {
    pub const fn of(state: StateId) -> Self {
        Self::with_prefix(state, Vec::new())
    }

    pub const fn with_prefix(state: StateId, prefix: Vec<u8>) -> Self {
        Self { state, prefix, after: None }
    }

    pub async fn next(&mut self, all: &StateAccess) -> Result<Option<BatchView>, Failure> {
        let (id, prefix, from) = (self.state, self.prefix.clone(), self.after.clone());
        let part =
            all.call(Effort::Much, move |all| Ok(all.backend.scan(id, &prefix, from.as_deref(), PART_BYTES)?)).await?;
        let part = BatchView::parse(part).map_err(|error| Failure::new(FailureKind::Internal, error.to_string()))?;
        let Some(last) = part.rows().last() else { return Ok(None) };
        self.after = last.key.map(Vec::from);
        Ok(Some(part))
    }
}
