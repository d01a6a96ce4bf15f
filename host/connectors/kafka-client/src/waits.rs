//! Measures for how long a client has been waiting for its cluster, so that an outage shows long before a time limit.
//!
//! A wait spans all attempts of a request. It therefore grows whether the brokers hang or refuse connections.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use kafka_protocol::messages::MetadataRequest;
use tokio::time::{Instant, sleep, timeout};

use crate::client::Client;

/// How long a broker has to answer a ping before the next one is asked too.
const PING_HEAD_START: Duration = Duration::from_millis(500);

/// Time limit for pinging all brokers. The next round uses new connections, in case the old ones were cut silently.
const PING_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause after a round in which no broker has answered.
const PING_PAUSE: Duration = Duration::from_secs(1);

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

    fn longest(&self) -> Duration {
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

impl Client {
    /// Returns the age of the oldest unfinished [ping](Self::ping), write of records or request to a coordinator.
    pub fn longest_wait(&self) -> Duration {
        self.waits().longest()
    }

    /// Returns when any broker has answered. This has no time limit, so the caller must cancel it.
    pub async fn ping(&self) {
        let _wait = self.waits().begin();
        while timeout(PING_TIMEOUT, self.any_broker_answers()).await != Ok(true) {
            sleep(PING_PAUSE).await;
        }
    }

    /// The requests overlap, so that a single broker that hangs does not look like an outage of the cluster.
    async fn any_broker_answers(&self) -> bool {
        let mut addresses = self.brokers();
        for address in &self.settings().bootstrap {
            if !addresses.contains(address) {
                addresses.push(address.clone());
            }
        }

        let mut answers = FuturesUnordered::new();
        for (position, address) in (0..).zip(addresses) {
            answers.push(self.broker_answers(address, PING_HEAD_START * position));
        }
        while let Some(has_answered) = answers.next().await {
            if has_answered {
                return true;
            }
        }
        false
    }

    async fn broker_answers(&self, address: String, delay: Duration) -> bool {
        sleep(delay).await;

        let request = MetadataRequest::default().with_topics(Some(Vec::new()));
        let answer = self.call(&address, &request, Duration::ZERO).await;
        // A broker that has just started knows no brokers, and cannot store records yet.
        answer.is_ok_and(|answer| !answer.brokers.is_empty())
    }
}

#[cfg(test)]
mod tests {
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
