//! Finds out whether a cluster answers, even while a client has no other requests.

use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use kafka_protocol::messages::MetadataRequest;
use tokio::time::{sleep, timeout};

use crate::client::Client;

/// How long a broker has to answer a ping before the next one is asked too.
const PING_HEAD_START: Duration = Duration::from_millis(500);

/// Time limit for pinging all brokers. The next round uses new connections, in case the old ones were cut silently.
const PING_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause after a round in which no broker has answered.
const PING_PAUSE: Duration = Duration::from_secs(1);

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
