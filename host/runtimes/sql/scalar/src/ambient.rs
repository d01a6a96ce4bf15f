//! What expressions know besides their rows. Operators set the clocks, so that tests can control them.

use std::cell::Cell;

/// The call around a condition whose rejected rows are counted.
pub const COUNTED: &str = "$COUNTED";

thread_local! {
    static NOW_MS: Cell<i64> = const { Cell::new(0) };
    static WATERMARK: Cell<i64> = const { Cell::new(i64::MIN) };
    /// Seeded at the first draw, so after the builder, whose random numbers are the same in every instance.
    static RANDOM: Cell<[u64; 2]> = Cell::new([entropy(), entropy()]);
}

pub fn set_now(epoch_ms: i64) {
    NOW_MS.set(epoch_ms);
}

/// Evaluates something as if it were another time.
pub fn with_now<T>(epoch_ms: i64, evaluate: impl FnOnce() -> T) -> T {
    let actual = NOW_MS.replace(epoch_ms);
    let result = evaluate();
    NOW_MS.set(actual);
    result
}

pub(crate) fn now_ms() -> i64 {
    NOW_MS.get()
}

pub fn set_watermark(watermark: i64) {
    WATERMARK.set(watermark);
}

pub(crate) fn watermark() -> i64 {
    WATERMARK.get()
}

#[cfg(target_arch = "wasm32")]
fn entropy() -> u64 {
    wasip2::random::random::get_random_u64()
}

#[cfg(not(target_arch = "wasm32"))]
fn entropy() -> u64 {
    std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), ())
}

/// Two SplitMix64 sequences take turns. With the 64 bits of one, the UUIDs of two instances could overlap.
pub(crate) fn random() -> u64 {
    let [state, other] = RANDOM.get();
    RANDOM.set([other, state.wrapping_add(0x9e37_79b9_7f4a_7c15)]);
    let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}
