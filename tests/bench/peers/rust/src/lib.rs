//! What the peers' programs share: the command line, the output, the allocator, the hash function and the rankings.
//!
//! Run a program as `QUERY EVENTS PARALLELISM`. It prints the processor time of all threads, in seconds, and the number
//! of rows.

use std::cmp::Reverse;
use std::hash::{BuildHasher, Hash};
use std::hint::black_box;
use std::sync::atomic::{AtomicU64, Ordering};

use foldhash::fast::FixedState;
use nexmark::sentences::Sentences;
use rustix::time::{ClockId, clock_gettime};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Number of rows in all sinks that have been dropped.
static ROWS: AtomicU64 = AtomicU64::new(0);

pub const USAGE: &str = "arguments: wc|q5|q7|q8 EVENTS PARALLELISM";

pub const WINDOW_MS: i64 = 10_000;
pub const SLIDE_MS: i64 = 2_000;

pub type HashMap<K, V> = std::collections::HashMap<K, V, FixedState>;

/// The command line.
pub struct Run {
    pub query: String,
    pub events: u64,
    pub parallelism: usize,
}

/// Reads the command line, calls `execute` and prints the result. `execute` must drop its sinks before it returns.
///
/// # Panics
/// If the command line is wrong.
pub fn measure(execute: impl FnOnce(Run)) {
    let mut args = std::env::args().skip(1);
    let query = args.next().expect(USAGE);
    let events = args.next().and_then(|events| events.parse().ok()).expect(USAGE);
    let parallelism = args.next().and_then(|parallelism| parallelism.parse().ok()).expect(USAGE);
    execute(Run { query, events, parallelism });
    let used = clock_gettime(ClockId::ProcessCPUTime);
    println!("{}.{:09} {}", used.tv_sec, used.tv_nsec, ROWS.load(Ordering::Relaxed));
}

/// Counts the rows of one thread, and adds them to the total when dropped.
#[derive(Clone, Default)]
pub struct Sink {
    rows: u64,
}

impl Sink {
    /// Counts a row, and keeps the compiler from optimising it away.
    #[inline]
    pub fn take<T>(&mut self, row: &T) {
        black_box(row);
        self.rows += 1;
    }
}

impl Drop for Sink {
    fn drop(&mut self) {
        ROWS.fetch_add(self.rows, Ordering::Relaxed);
    }
}

/// Returns the sentence at an index. It is never freed, so an operator can return an iterator over its words.
#[inline]
#[must_use]
pub fn sentence(index: u64) -> &'static str {
    thread_local! {
        static SENTENCES: &'static Sentences = Box::leak(Box::default());
    }
    SENTENCES.with(|sentences| *sentences).sentence(index).as_str()
}

/// Returns the upper half of the hash: maps use the lower one.
#[inline]
pub fn route<K: Hash + ?Sized>(key: &K) -> u64 {
    FixedState::default().hash_one(key) >> 32
}

/// A row of q5: the window's end, the auction and its number of bids.
pub type HotAuction = (i64, i64, u64);

/// Returns the auction with more bids. The lower id wins a tie.
#[inline]
#[must_use]
pub fn hotter(one: HotAuction, other: HotAuction) -> HotAuction {
    if (one.2, Reverse(one.1)) >= (other.2, Reverse(other.1)) { one } else { other }
}

/// A row of q7: the auction, the price, the bidder and the time.
pub type HighestBid = (i64, i64, i64, i64);

/// Returns the bid with the higher price. The earlier bid wins a tie.
#[inline]
#[must_use]
pub fn higher(one: HighestBid, other: HighestBid) -> HighestBid {
    let rank = |row: &HighestBid| (row.1, Reverse((row.3, row.0, row.2)));
    if rank(&one) >= rank(&other) { one } else { other }
}
