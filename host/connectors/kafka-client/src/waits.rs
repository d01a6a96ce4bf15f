//! Measures for how long a client has been waiting for its cluster, so that an outage shows long before a time limit.
//!
//! A wait spans all attempts of a request. It therefore grows whether the brokers hang or refuse connections.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// The waits of a client that have not ended.
#[derive(Default)]
pub(crate) struct Waits(Mutex<Started>);

#[derive(Default)]
struct Started {
    /// When each wait began, by its number. The oldest comes first.
    by_number: BTreeMap<u64, Instant>,
    next_number: u64,
}

/// A wait, which ends when this is dropped.
pub(crate) struct Wait<'a> {
    waits: &'a Waits,
    number: u64,
}

impl Waits {
    pub(crate) fn begin(&self) -> Wait<'_> {
        let mut started = self.started();
        let number = started.next_number;
        started.next_number += 1;
        started.by_number.insert(number, Instant::now());
        Wait { waits: self, number }
    }

    pub(crate) fn longest(&self) -> Duration {
        self.started().by_number.values().next().map_or(Duration::ZERO, Instant::elapsed)
    }

    fn started(&self) -> MutexGuard<'_, Started> {
        // Ignoring lock poisoning is safe: no panic can leave an update half done.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Wait<'_> {
    fn drop(&mut self) {
        self.waits.started().by_number.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_oldest_unfinished_wait_counts() {
        let waits = Waits::default();
        let first = waits.begin();
        sleep(Duration::from_secs(3)).await;
        let second = waits.begin();
        sleep(Duration::from_secs(2)).await;
        assert_eq!(waits.longest(), Duration::from_secs(5));

        drop(first);
        assert_eq!(waits.longest(), Duration::from_secs(2));
        drop(second);
        assert_eq!(waits.longest(), Duration::ZERO);
    }
}
