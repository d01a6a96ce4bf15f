//! Reports for how long Kafka has not answered a sink.
//!
//! Invariant: the report does not depend on the sink's task, which may be idle, blocked in a request, or still opening.

use std::sync::Arc;
use std::time::Duration;

use millrace_connector_api::TaskLog;
use millrace_kafka::Client;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// The gauge that the status of a mirror shows.
const GAUGE: &str = "targetUnavailableMs";

/// The pause between an answered ping and the next one.
const PING_INTERVAL: Duration = Duration::from_secs(1);

/// Shorter waits are normal, for example while a partition gets a new leader. Together with the two intervals, this
/// must stay well below the ten seconds within which an outage is promised to show.
const OUTAGE_AFTER: Duration = Duration::from_secs(3);

const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Updates the gauge until it is dropped.
pub struct OutageWatch {
    _tasks: JoinSet<()>,
}

impl OutageWatch {
    pub fn start(client: &Client, log: &Arc<dyn TaskLog>) -> Self {
        let mut tasks = JoinSet::new();
        tasks.spawn(keep_pinging(client.clone()));
        tasks.spawn(keep_reporting(client.clone(), Arc::clone(log)));
        Self { _tasks: tasks }
    }
}

/// An idle sink sends no requests of its own that could go unanswered.
async fn keep_pinging(client: Client) {
    loop {
        client.ping().await;
        sleep(PING_INTERVAL).await;
    }
}

async fn keep_reporting(client: Client, log: Arc<dyn TaskLog>) {
    let mut was_unavailable = false;
    loop {
        let waited = client.longest_wait();
        let is_unavailable = waited >= OUTAGE_AFTER;
        let unavailable_for = if is_unavailable { waited } else { Duration::ZERO };
        log.gauge(GAUGE, i64::try_from(unavailable_for.as_millis()).unwrap_or(i64::MAX));

        if is_unavailable && !was_unavailable {
            log.warn(&format!("Kafka has not answered for {} s", waited.as_secs()));
        } else if was_unavailable && !is_unavailable {
            log.line("Kafka answers again");
        }
        was_unavailable = is_unavailable;

        sleep(REPORT_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering};

    use millrace_kafka::Settings;
    use tokio::net::TcpListener;

    use super::*;

    #[derive(Default)]
    struct Gauge(AtomicI64);

    impl TaskLog for Gauge {
        fn line(&self, _text: &str) {}

        fn gauge(&self, name: &'static str, value: i64) {
            assert_eq!(name, "targetUnavailableMs");
            self.0.store(value, Ordering::Relaxed);
        }
    }

    /// The clock is simulated.
    #[tokio::test(start_paused = true)]
    async fn a_broker_that_never_answers_shows_as_an_outage_that_outlasts_retries() {
        let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = Client::new(Settings::new(vec![silent.local_addr().unwrap().to_string()]));
        let gauge = Arc::new(Gauge::default());
        let log: Arc<dyn TaskLog> = gauge.clone();
        let _watch = OutageWatch::start(&client, &log);

        sleep(OUTAGE_AFTER / 2).await;
        assert_eq!(gauge.0.load(Ordering::Relaxed), 0);
        sleep(OUTAGE_AFTER).await;
        assert!(gauge.0.load(Ordering::Relaxed) > 0);
        sleep(Duration::from_secs(60)).await;
        assert!(gauge.0.load(Ordering::Relaxed) > 60_000);
    }
}
