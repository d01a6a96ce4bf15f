//! Reports of transactions whose records are lost, or may be.

use millrace_connector_api::{ConnectorError, TaskLog};
use millrace_kafka::Span;

use crate::committable::Written;

/// Maximum number of partitions that one message names for a transaction.
const SPANS_MAX: usize = 16;

/// A transaction that could not be committed.
#[derive(Debug, Clone)]
pub struct Loss {
    pub written: Written,
    /// Why its outcome is unknown; `None` if it was aborted.
    pub doubt: Option<String>,
}

impl Loss {
    /// Returns whether the records are known to be aborted, and it is known where they are.
    pub fn can_be_rewritten(&self) -> bool {
        self.doubt.is_none() && !self.written.prepared.spans.is_empty()
    }

    /// Says what is missing. `topic` is named if the checkpoint does not say where the records are.
    pub fn describe(&self, topic: Option<&str>) -> String {
        let Written { prepared, records } = &self.written;
        let id = &prepared.transaction.id;
        let mut places: Vec<String> = prepared.spans.iter().take(SPANS_MAX).map(place).collect();
        match prepared.spans.len() {
            0 => places.extend(topic.map(|topic| format!("topic \"{topic}\""))),
            1..=SPANS_MAX => {}
            all => places.push(format!("{} more partitions, which the task's log lists", all - SPANS_MAX)),
        }
        let places = if places.is_empty() { String::new() } else { format!(" in {}", places.join("; ")) };
        match &self.doubt {
            None => format!(
                "Kafka has aborted the transaction \"{id}\" before it could be committed, and dropped its {records} \
                 records{places}"
            ),
            Some(doubt) => {
                format!(
                    "the outcome of the transaction \"{id}\" is unknown: {doubt}. Its {records} records{places} may be lost"
                )
            }
        }
    }

    /// Writes all that is missing to the task's log.
    pub fn log(&self, topic: Option<&str>, log: &dyn TaskLog) {
        log.line(&self.describe(topic));
        for spans in self.written.prepared.spans.chunks(SPANS_MAX).skip(1) {
            log.line(&format!("and in {}", spans.iter().map(place).collect::<Vec<_>>().join("; ")));
        }
    }
}

fn place(Span { of, first, last, records }: &Span) -> String {
    format!("topic \"{}\", partition {}, offsets {first} to {last} ({records})", of.topic, of.partition)
}

/// Returns the failure for the losses of one subtask.
pub fn failure(losses: &[Loss], topic: Option<&str>, parallelism: u32) -> ConnectorError {
    let mut parts: Vec<String> = losses.iter().map(|loss| loss.describe(topic)).collect();
    if parallelism > 1 {
        parts.push("Other subtasks report their own transactions.".to_owned());
    }
    let remedy = if losses.iter().all(|loss| loss.doubt.is_some()) {
        "if the original job stopped with this savepoint or completed a later checkpoint, the records were committed. \
         In that case, set \"lost\" to \"log-unknown\" (SQL: 'sink.lost-transactions'; mirror: --sink \
         lost=log-unknown)"
    } else if !losses.iter().all(Loss::can_be_rewritten) {
        "restore an earlier checkpoint or savepoint, or set \"lost\" to \"log\" to continue without these records \
         (SQL: 'sink.lost-transactions'; mirror: --sink lost=log)"
    } else {
        "set \"lost\" to \"rewrite\" to recover these records from Kafka's log, or to \"log\" to continue without \
         them (SQL: 'sink.lost-transactions'; mirror: --sink lost=rewrite); or restore an earlier checkpoint. A \
         transaction is aborted after \"transaction-timeout-ms\", or when a job is restored from an earlier \
         checkpoint"
    };
    ConnectorError::Service { message: parts.join("\n"), remedy }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use millrace_kafka::{Prepared, TopicPartition, Transaction};

    use super::*;

    struct Lines(Mutex<String>);

    impl TaskLog for Lines {
        fn line(&self, text: &str) {
            self.0.lock().unwrap().push_str(text);
        }
    }

    #[test]
    fn the_log_names_every_partition_and_the_failure_the_first_ones() {
        let span =
            |partition| Span { of: TopicPartition { topic: Arc::from("t"), partition }, first: 4, last: 9, records: 2 };
        let transaction = Transaction { id: "a".to_owned(), producer: 1, epoch: 0 };
        let written = Written::new(Prepared { transaction, began_at: None, spans: (0..40).map(span).collect() });
        let loss = Loss { written, doubt: None };
        let message = loss.describe(None);
        assert!(
            message.contains("dropped its 80 records in topic \"t\", partition 0, offsets 4 to 9 (2); "),
            "{message}"
        );
        assert!(message.ends_with("24 more partitions, which the task's log lists"), "{message}");
        let lines = Lines(Mutex::default());
        loss.log(None, &lines);
        let lines = lines.0.into_inner().unwrap();
        assert!((0..40).all(|partition| lines.matches(&format!("partition {partition},")).count() == 1), "{lines}");
    }
}
