//! Checks at intervals that the tables of a sink still have their topics.
//!
//! Kafka stores records in a recreated topic without an error, and an idle table sends none. So the sink has to ask.

use std::collections::HashMap;
use std::time::Duration;

use millrace_kafka::{Client, KafkaError};
use tokio::time::{Instant, timeout};

use crate::table::Table;
use crate::written_topic::FoundTopic;

/// The pause between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Time limit for a check, which delays a checkpoint.
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Default)]
pub struct TopicCheck {
    ended_at: Option<Instant>,
}

impl TopicCheck {
    /// Pauses the tables whose topics are gone or replaced. All written records must be stored.
    ///
    /// A failure is not an error, because an outage must not fail an idle job. The next check makes up for it.
    pub async fn run_if_due(&mut self, client: &Client, by_topic: &mut HashMap<String, Table>) {
        if self.ended_at.is_some_and(|at| at.elapsed() < CHECK_INTERVAL) {
            return;
        }
        let watched = by_topic.iter().filter(|(_, table)| table.watches_topic());
        let names: Vec<String> = watched.map(|(name, _)| name.clone()).collect();
        if names.is_empty() {
            return;
        }

        let outcome = timeout(CHECK_TIMEOUT, check(client, names, by_topic)).await;
        if !matches!(outcome, Ok(Ok(()))) {
            by_topic.values_mut().for_each(Table::note_no_answer);
        }
        self.ended_at = Some(Instant::now());
    }
}

async fn check(client: &Client, names: Vec<String>, by_topic: &mut HashMap<String, Table>) -> Result<(), KafkaError> {
    let mut undecided = Vec::new();
    for (name, answer) in client.describe_each(names).await? {
        let Some(table) = by_topic.get_mut(&name) else { continue };
        match answer {
            Ok(topic) if table.needs_offsets(&topic.log) => undecided.push(topic),
            Ok(topic) => table.note_found(&FoundTopic { log: topic.log, end_sum: None }),
            Err(KafkaError::NoTopic { .. }) => table.note_missing(Instant::now()),
            Err(_) => table.note_no_answer(),
        }
    }

    let end_sums = client.end_sums(&undecided).await?;
    for (topic, end_sum) in undecided.into_iter().zip(end_sums) {
        if let Some(table) = by_topic.get_mut(&topic.name) {
            table.note_found(&FoundTopic { log: topic.log, end_sum: Some(end_sum) });
        }
    }
    Ok(())
}
