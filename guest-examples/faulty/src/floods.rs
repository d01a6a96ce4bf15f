//! Operators that flood the host with data and never stop.

use std::cell::Cell;

use crate::millrace::app::host::{self, Clock};

/// How often the output floods repeat each batch.
const REPETITIONS: u32 = 1_000;

/// Number of timers or state entries that one call writes.
const ROWS: u64 = 10_000;

/// Size of a state value.
const VALUE_BYTES: usize = 1_000;

/// The year 2100, in milliseconds since 1970, so that no timer fires.
const FAR_AWAY_MS: i64 = 4_102_444_800_000;

thread_local! {
    static NEXT: Cell<u64> = const { Cell::new(0) };
}

/// Builds a batch whose keys are all new. With `timestamp` it is TIMESTAMPED.
fn rows(timestamp: Option<i64>, payload: &[u8]) -> Vec<u8> {
    let first = NEXT.replace(NEXT.get() + ROWS);
    let flags: u32 = if timestamp.is_some() { 3 } else { 2 };
    let mut batch = b"MRB1".to_vec();
    batch.extend(flags.to_le_bytes());
    batch.extend((ROWS as u32).to_le_bytes());
    batch.extend([0; 4]);
    let mut ends = Vec::new();
    for number in first..first + ROWS {
        batch.extend(timestamp.into_iter().flat_map(i64::to_le_bytes));
        // A state key: the length of the key, then the key. Timers accept any bytes as a key.
        batch.extend(12u32.to_le_bytes());
        batch.extend(8u32.to_le_bytes());
        batch.extend(number.to_be_bytes());
        batch.extend(payload);
        ends.extend((batch.len() as u32).to_le_bytes());
    }
    let index = batch.len() as u32;
    batch[12..16].copy_from_slice(&index.to_le_bytes());
    batch.extend(ends);
    batch
}

pub fn output(node: u32, batch: &[u8]) {
    (0..REPETITIONS).for_each(|_| host::emit(node, 0, batch));
}

pub fn timers(node: u32) {
    host::set_timers(node, Clock::ProcessingTime, &rows(Some(FAR_AWAY_MS), &[1]));
}

pub fn state() {
    let mut value = vec![7; VALUE_BYTES];
    value[0] = 1;
    host::put(0, &rows(None, &value));
}
