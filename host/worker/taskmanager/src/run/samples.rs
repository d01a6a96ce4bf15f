//! Collects the records and stored values on which the leader tries new code (`jobmanager/src/trial.rs`).
//!
//! Invariant: a sample has either all entries of a key or none, because code may rely on its states being consistent.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use millrace_connector_api::UsedSecrets;
use millrace_inspect::{StateType, Structure};
use millrace_protocol::{InputSample, StateSample, TaskSamples, TimerSample};
use millrace_state::{StateDescriptor, StateId, split_state_key, state_key};
use millrace_types::{Failure, NodeId, StateKind, TimerClock};
use millrace_wire::BatchView;

use crate::run::state::{Effort, StateAccess};
use crate::run::state_check::{Parts, StoredSegment, readable};

/// The first keys of an operator are always sampled. Later ones are sampled only if their values have a new structure.
const FIRST_KEYS: usize = 16;
const KEYS_MAX: usize = 128;

/// How much of an operator's state is searched for new structures.
const SEARCHED_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Maximum number of an operator's timers, for each clock, that are searched for the sampled keys.
const SEARCHED_TIMERS_MAX: usize = 10_000;

/// Samples the state of each operator, while the task keeps running. Samples that contain a secret of the job's
/// environment are withheld, because the leader could not redact it from the trial's errors.
pub(crate) async fn collect(
    mut inputs: Vec<InputSample>,
    segments: &[StoredSegment],
    room_bytes: usize,
    secrets: &UsedSecrets,
) -> Result<TaskSamples, Failure> {
    // The secrets of the new code were not yet known when the input was sampled.
    inputs.retain(|input| !secrets.has_environment_secret(&input.batch));

    let mut operators = Vec::new();
    for segment in segments {
        operators.extend(Operator::all_of(&segment.state));
    }

    let share_bytes = room_bytes / operators.len().max(1);
    let mut samples = TaskSamples { inputs, operators: BTreeMap::new() };
    for operator in operators {
        let mut sample = operator.sample(share_bytes).await?;
        let entries = sample.entries.iter().map(|(_, batch)| batch);
        let timer_keys = sample.timers.iter().map(|timer| &timer.key);
        if entries.chain(timer_keys).any(|bytes| secrets.has_environment_secret(bytes)) {
            sample = StateSample { is_partial: true, ..StateSample::default() };
        }
        samples.operators.insert(operator.uid, sample);
    }
    Ok(samples)
}

/// An operator whose states hold JSON.
struct Operator {
    access: StateAccess,
    node: NodeId,
    uid: String,
    states: Vec<(StateId, StateDescriptor)>,
}

fn unexpired(part: &BatchView, state: &StateDescriptor) -> BatchView {
    readable(part.rows().map(|row| (row.key.unwrap_or_default(), row.payload)), state.expires)
}

impl Operator {
    fn all_of(access: &StateAccess) -> Vec<Self> {
        let all = access.lock();
        let mut operators = Vec::new();
        for (node, uid) in &all.uids {
            let own = all.backend.states().filter(|(_, state)| state.uid == *uid);
            let untyped = own.filter(|(_, state)| StateType::of_json(&state.name, &state.fingerprint).is_some());
            let states: Vec<_> = untyped.map(|(id, state)| (id, state.clone())).collect();
            if !states.is_empty() {
                operators.push(Self { access: access.clone(), node: *node, uid: uid.clone(), states });
            }
        }
        operators
    }

    async fn sample(&self, mut room_bytes: usize) -> Result<StateSample, Failure> {
        let node = self.node;
        let timers = self.access.call(Effort::Much, move |all| all.some_timers(node, SEARCHED_TIMERS_MAX)).await?;
        let mut keys: BTreeSet<Vec<u8>> = timers.iter().take(FIRST_KEYS).map(|timer| timer.key().to_vec()).collect();
        let has_every_structure = self.choose_keys(&mut keys).await?;
        let is_partial = !has_every_structure || timers.len() >= SEARCHED_TIMERS_MAX;
        let mut sample = StateSample { is_partial, ..StateSample::default() };

        // The empty key, which stands for the states without keys, comes first.
        for key in keys {
            let own_timers: Vec<_> = timers.iter().filter(|timer| timer.key() == key).collect();
            let timer_bytes: usize = own_timers.iter().map(|timer| size_of::<TimerSample>() + timer.byte_len()).sum();
            let (entries, entry_bytes) = self.entries_of(&key, room_bytes).await?;
            if entry_bytes + timer_bytes > room_bytes {
                sample.is_partial = true;
                continue;
            }

            room_bytes -= entry_bytes + timer_bytes;
            sample.entries.extend(entries);
            sample.timers.extend(own_timers.into_iter().map(|timer| TimerSample {
                is_event_time: timer.clock() == TimerClock::EventTime,
                timestamp: timer.timestamp(),
                key: Bytes::copy_from_slice(timer.key()),
                namespace: Bytes::copy_from_slice(timer.namespace()),
            }));
        }
        Ok(sample)
    }

    /// Adds keys whose values together show every stored field and type. Returns false if it reaches a limit first.
    async fn choose_keys(&self, keys: &mut BTreeSet<Vec<u8>>) -> Result<bool, Failure> {
        let mut seen = Structure::default();
        let mut searched_bytes = 0;
        keys.insert(Vec::new());

        for (id, state) in &self.states {
            let Some(state_type) = StateType::of_json(&state.name, &state.fingerprint) else { continue };
            let mut parts = Parts::of(*id);
            while let Some(part) = parts.next(&self.access).await? {
                searched_bytes += part.byte_len();
                for row in unexpired(&part, state).rows() {
                    if keys.len() >= KEYS_MAX || searched_bytes > SEARCHED_BYTES_MAX {
                        return Ok(false);
                    }
                    let Some((key, sub_key)) = row.key.and_then(split_state_key) else { continue };
                    let Some(entry) = state_type.show(sub_key, row.payload) else { continue };
                    if seen.add(&state.name, &entry.value) || keys.len() < FIRST_KEYS {
                        keys.insert(key.to_vec());
                    }
                }
                tokio::task::yield_now().await;
            }
        }
        Ok(true)
    }

    /// Returns the entries of a key and their size. Stops reading once that exceeds `bytes_max`.
    async fn entries_of(&self, key: &[u8], bytes_max: usize) -> Result<(Vec<(String, Bytes)>, usize), Failure> {
        let mut entries = Vec::new();
        let mut bytes = 0;
        for (id, state) in &self.states {
            let mut parts = match (state.kind == StateKind::Keyed, key.is_empty()) {
                (true, false) => Parts::with_prefix(*id, state_key(key, &[])),
                (false, true) => Parts::of(*id),
                _ => continue,
            };
            while bytes <= bytes_max
                && let Some(part) = parts.next(&self.access).await?
            {
                bytes += state.name.len() + part.byte_len();
                entries.push((state.name.clone(), unexpired(&part, state).into_bytes()));
            }
        }
        Ok((entries, bytes))
    }
}
