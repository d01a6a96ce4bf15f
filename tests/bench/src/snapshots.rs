//! The cost of a checkpoint of state in memory: changes are taken from a guest, sealed, encoded and merged, compared
//! with copying the bytes.

use std::collections::BTreeMap;
use std::fmt;
use std::hint::black_box;

use anyhow::{Context, Result};
use millrace_state::{BackendOptions, KeyedBackend, StateDescriptor, StateId, StateLimits, state_key};
use millrace_types::{KeyGroupRange, StateKind};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView, Change};
use rustix::time::{ClockId, clock_gettime};
use serde::Serialize;

/// Number of entries in the state.
const KEYS: u64 = 1_000_000;

/// Number of entries that change between two checkpoints.
const CHANGED: u32 = 100_000;

/// Number of entries in one batch from a guest.
const BATCH_ROWS: u32 = 2_000;

/// Number of checkpoints after which all keys exist.
const FILLING_ROUNDS: u32 = (KEYS / CHANGED as u64) as u32;

const VALUE_BYTES: usize = 24;

/// Number of checkpoints, whose median is reported. They include two merges of the log.
const ROUNDS: u32 = 23;

const KEY_GROUPS: KeyGroupRange = KeyGroupRange { start: 0, end: 127 };

/// The cost of one checkpoint, in milliseconds of processor time.
#[derive(Debug, Default, Clone, Copy, Serialize)]
pub struct Parts {
    copy_ms: f64,
    put_ms: f64,
    seal_ms: f64,
    write_ms: f64,
    merge_ms: f64,
}

impl Parts {
    /// Leaves out the merge, for which no checkpoint waits.
    fn of_copy(&self) -> f64 {
        (self.put_ms + self.seal_ms + self.write_ms) / self.copy_ms
    }
}

#[derive(Debug, Serialize)]
pub struct Measured {
    changed_bytes: usize,
    parts: Parts,
    /// Average over all checkpoints, few of which start a merge.
    merge_mean_ms: f64,
}

impl fmt::Display for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { changed_bytes, parts, merge_mean_ms } = self;
        let mb = *changed_bytes as f64 / 1e6;
        write!(
            f,
            "{CHANGED} changed entries, {mb:.1} MB: taken over in {:.1} ms, sealed in {:.1}, written in \
             {:.1}: {:.1} times a copy ({:.2} ms); merges in the background add {merge_mean_ms:.1} ms on average",
            parts.put_ms,
            parts.seal_ms,
            parts.write_ms,
            parts.of_copy(),
            parts.copy_ms
        )
    }
}

/// Returns the processor time of this thread in milliseconds.
fn cpu_ms() -> f64 {
    let now = clock_gettime(ClockId::ThreadCPUTime);
    now.tv_sec as f64 * 1e3 + now.tv_nsec as f64 / 1e6
}

/// Runs a function and adds its processor time to a sum.
fn timed<T>(sum: &mut f64, act: impl FnOnce() -> T) -> T {
    let before = cpu_ms();
    let result = act();
    *sum += cpu_ms() - before;
    result
}

fn batch(from: u32, round: u32) -> BatchView {
    let mut batch = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
    for at in from..from + BATCH_ROWS {
        // Scatters the keys to imitate random updates. The factor and the number of keys are coprime, so all keys
        // occur.
        let key = u64::from(at) * 2_654_435_761 % KEYS;
        let mut value = [0; VALUE_BYTES];
        value[..4].copy_from_slice(&round.to_le_bytes());
        batch.push_change(&state_key(&key.to_be_bytes(), &[]), Change::Set(&value));
    }
    batch.finish_view()
}

fn checkpoint(backend: &mut KeyedBackend, state: StateId, round: u32) -> Result<(Parts, usize)> {
    let from = round * CHANGED;
    let changes: Vec<_> = (from..from + CHANGED).step_by(BATCH_ROWS as usize).map(|from| batch(from, round)).collect();
    let mut parts = Parts::default();
    for changes in &changes {
        timed(&mut parts.copy_ms, || drop(black_box(changes.as_bytes().to_vec())));
    }
    for changes in &changes {
        timed(&mut parts.put_ms, || backend.put(state, changes))?;
    }
    let sealed = timed(&mut parts.seal_ms, || backend.seal(BTreeMap::new()))?;
    for segment in sealed.into_values().filter_map(|operator| operator.segment) {
        timed(&mut parts.write_ms, || {
            segment.write(&mut |chunk| {
                black_box(chunk);
                Ok(())
            })
        })?;
        if let Some(merges) = segment.into_merges() {
            timed(&mut parts.merge_ms, || merges.run());
        }
    }
    Ok((parts, changes.iter().map(BatchView::byte_len).sum()))
}

pub fn measure() -> Result<Measured> {
    let options = BackendOptions { key_groups: KEY_GROUPS, max_parallelism: 128, limits: StateLimits::default() };
    let mut opened = KeyedBackend::open(options);
    opened.set_tracking(true);
    let descriptor = StateDescriptor {
        uid: "operator".to_owned(),
        name: "state".to_owned(),
        fingerprint: "bytes".to_owned(),
        kind: StateKind::Keyed,
        expires: false,
    };
    let state = opened.open_segment([descriptor])?.resolve(0)?;
    // Creates all keys before the measurement.
    for round in 0..FILLING_ROUNDS {
        checkpoint(&mut opened, state, round)?;
    }
    let mut rounds = Vec::new();
    for round in 0..ROUNDS {
        rounds.push(checkpoint(&mut opened, state, FILLING_ROUNDS + round)?);
    }
    let merge_mean_ms = rounds.iter().map(|(parts, _)| parts.merge_ms).sum::<f64>() / f64::from(ROUNDS);
    rounds.sort_by(|(one, _), (other, _)| one.of_copy().total_cmp(&other.of_copy()));
    let (parts, changed_bytes) = rounds.into_iter().nth(ROUNDS as usize / 2).context("a round")?;
    Ok(Measured { changed_bytes, parts, merge_mean_ms })
}
