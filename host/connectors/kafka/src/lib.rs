//! The `kafka` connector: reads partitions of topics, and writes records in transactions that follow the job's
//! checkpoints.
//!
//! Invariants:
//! - A job resumes from the offsets of its checkpoint, not from those that its consumer group has committed to Kafka.
//! - Records of a transaction become visible exactly once, when the checkpoint that covers them completes
//!   (`docs/decisions/051-kafka-transactions.md`).

mod bad_records;
mod broker_guard;
mod change_topics;
mod columns;
mod committable;
mod credentials;
mod dead_letters;
mod group_offsets;
mod jaas;
mod last_poll;
mod losses;
mod outage_watch;
mod pasted;
mod plan;
#[cfg(test)]
mod plan_tests;
mod progress;
mod properties;
mod reader;
mod registry_option;
mod remedies;
mod rewriting;
mod sasl_names;
mod sink;
mod sink_options;
mod sink_remedies;
mod skip_log;
mod source;
mod source_options;
mod split;
mod table;
mod table_states;
#[cfg(test)]
mod table_tests;
mod tables;
mod topic_check;
mod topic_name;
mod transactional_ids;
mod transactions;
mod writer;
mod written_topic;

use millrace_connector_api::{Connectors, Entry};

use crate::sink::KafkaSink;
use crate::sink_options::SinkOptions;
use crate::source::KafkaSource;
use crate::source_options::SourceOptions;

/// The connectors of this crate.
pub const CONNECTORS: Connectors = Connectors {
    sources: &[Entry::new::<SourceOptions>("kafka", |text| {
        Ok(Box::new(KafkaSource { options: SourceOptions::parse(text)? }))
    })],
    operators: &[],
    sinks: &[Entry::new::<SinkOptions>("kafka", |text| Ok(Box::new(KafkaSink { options: SinkOptions::parse(text)? })))],
};
