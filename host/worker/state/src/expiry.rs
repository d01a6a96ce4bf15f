//! Expiry: the rule by which entries may be dropped, and the sweep that drops them from memory. On disk, merges do.
//!
//! Each call that changes state checks a few entries for each entry that it changed, like Flink's incremental cleanup.
//! The checks rotate through all expiring states. So expired entries never number much more than a third of the live
//! entries, even if new keys keep arriving and are never read again.
//!
//! Dropping an entry adds no change to the next segment. If the entry is unchanged since the last seal, earlier
//! segments hold its expired value. Otherwise the next segment includes the entry anyway, as a delete. Merging and
//! restoring use the same expiry rule, so neither brings the entry back.

/// Number of entries checked for each one that changed.
const LOOKED_AT_PER_CHANGE: usize = 4;

/// Minimum number of entries checked by each call.
const LOOKED_AT_MIN: usize = 16;

/// Expiry time of values that were written before their state had a time to live. Only the guest knows the time to
/// live, so these values cannot expire until the guest writes them again.
const NO_END: [u8; 8] = i64::MAX.to_le_bytes();

/// Returns the expiry time that a value of an expiring state begins with.
pub(crate) fn expiry_of(value: &[u8]) -> Option<i64> {
    value.first_chunk().copied().map(i64::from_le_bytes)
}

/// Returns whether a value of an expiring state may be dropped.
pub(crate) fn has_expired(value: &[u8], now_ms: i64) -> bool {
    expiry_of(value).is_some_and(|expiry| expiry <= now_ms)
}

/// Returns a value of a state that has just gained a time to live, or lost it.
pub(crate) fn converted(value: &[u8], expires: bool) -> Vec<u8> {
    if expires { [&NO_END, value].concat() } else { value.get(NO_END.len()..).unwrap_or_default().to_vec() }
}

/// The budget of a sweep, and its result.
#[derive(Debug)]
pub(crate) struct Sweep {
    now_ms: i64,
    /// Number of entries that may still be checked.
    left: usize,
    /// Bytes dropped from memory, including the overhead of each entry.
    pub(crate) freed_bytes: u64,
}

impl Sweep {
    /// Returns the sweep that follows a call with `changed` changes.
    pub(crate) fn after(changed: usize, now_ms: i64) -> Self {
        Self { now_ms, left: changed.saturating_mul(LOOKED_AT_PER_CHANGE).max(LOOKED_AT_MIN), freed_bytes: 0 }
    }

    /// Uses up one step, for an entry or the end of a table; returns false if none is left.
    pub(crate) fn goes_on(&mut self) -> bool {
        let more = self.left > 0;
        self.left = self.left.saturating_sub(1);
        more
    }

    pub(crate) fn drops(&self, value: &[u8]) -> bool {
        has_expired(value, self.now_ms)
    }
}
