//! Brings scattered memory into the processor's cache. Wasm has no instruction for that.

/// Calls `read` with each item. Cache misses overlap only within about a hundred instructions, so `read` should do little
/// besides its one load, and must not branch on the result.
#[inline(always)]
pub(super) fn preload<T>(items: &[T], read: impl Fn(&T) -> u64) {
    // Each iteration of a loop also checks for an interruption.
    let (groups, rest) = items.as_chunks::<4>();
    let all = groups.iter().fold(0, |all, [a, b, c, d]| all ^ read(a) ^ read(b) ^ read(c) ^ read(d));
    std::hint::black_box(rest.iter().fold(all, |all, item| all ^ read(item)));
}
