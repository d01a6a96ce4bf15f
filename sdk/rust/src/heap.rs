//! Counts the bytes that the program has allocated. Without the SDK's allocator the count stays 0.

use std::cell::Cell;
use std::sync::atomic::{AtomicUsize, Ordering};

static LIVE_BYTES: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// What the host has said through the interface `caches`.
    pub(crate) static CACHE_LIMIT_BYTES: Cell<usize> = const { Cell::new(0) };
}

#[inline(always)]
pub(crate) fn live_bytes() -> usize {
    LIVE_BYTES.load(Ordering::Relaxed)
}

#[cfg(all(target_arch = "wasm32", feature = "allocator"))]
#[inline(always)]
pub(crate) fn resize(old_bytes: usize, new_bytes: usize) {
    LIVE_BYTES.fetch_add(new_bytes.wrapping_sub(old_bytes), Ordering::Relaxed);
}
