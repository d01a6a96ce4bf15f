//! Tells the topic that has a table's records from a later topic of the same name.
//!
//! The topic's id decides. If it is not known, the end offsets do: each record takes an offset, and retention and
//! compaction never lower the end of a partition.

use std::sync::Arc;

use millrace_kafka::LogId;
use serde::{Deserialize, Serialize};

/// What is known about the topic that has a table's records. It is stored in checkpoints.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrittenTopic {
    cluster: Option<String>,
    /// Brokers report it from Kafka 2.8 on.
    id: Option<[u8; 16]>,
    /// A lower bound for the sum of the partitions' end offsets, once all written records are stored.
    end_sum_min: i64,
}

/// What the brokers say about the topic that has the name now.
#[derive(Debug, Clone)]
pub struct FoundTopic {
    pub log: LogId,
    /// The sum of the partitions' end offsets, if it was requested while no record was on its way.
    pub end_sum: Option<i64>,
}

impl WrittenTopic {
    pub fn new(found: &FoundTopic) -> Self {
        let cluster = found.log.cluster.as_deref().map(str::to_owned);
        Self { cluster, id: found.log.topic, end_sum_min: found.end_sum.unwrap_or(0) }
    }

    /// Returns a topic of which it is only known that it has got a record.
    pub fn unidentified() -> Self {
        Self { end_sum_min: 1, ..Self::default() }
    }

    pub fn count_record(&mut self) {
        self.end_sum_min = self.end_sum_min.saturating_add(1);
    }

    /// Returns whether only the offsets can tell this topic from the one with these ids.
    pub fn needs_offsets(&self, log: &LogId) -> bool {
        self.id.is_none() || log.topic.is_none()
    }

    pub fn is_replaced_by(&self, found: &FoundTopic) -> bool {
        let known = LogId { cluster: self.cluster.as_deref().map(Arc::from), topic: self.id };
        let has_lost_records = found.end_sum.is_some_and(|end_sum| end_sum < self.end_sum_min);
        known.replaced_by(&found.log).is_some() || has_lost_records
    }

    /// Remembers more about the topic, which [was not replaced](Self::is_replaced_by).
    pub fn update(&mut self, found: &FoundTopic) {
        // Without the offsets, a new id might be that of a new topic.
        let Some(end_sum) = found.end_sum else { return };

        self.end_sum_min = end_sum;
        self.id = self.id.or(found.log.topic);
        if self.cluster.is_none() {
            self.cluster = found.log.cluster.as_deref().map(str::to_owned);
        }
    }
}
