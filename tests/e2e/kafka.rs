//! The Kafka connector against a real broker and librdkafka.

mod access;
pub(crate) mod formats;
mod jobs;
mod maintenance;
mod other_brokers;
mod records;
mod sink;
mod sink_sizes;
mod sink_states;
mod source;
mod source_logs;
mod tenants;
