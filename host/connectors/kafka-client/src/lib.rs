//! A client of Apache Kafka for Millrace's connectors.
//!
//! The client reads partitions from offsets held in the job's checkpoints, and writes records in transactions. Any
//! process that knows a transaction's ids can commit it, so a new task can commit for a failed task. Ordinary Kafka
//! clients offer neither feature. The messages come from the crate `kafka-protocol`. This crate reads and writes record
//! batches itself, without a copy for each record (`docs/decisions/050-kafka-client.md`).

mod calls;
mod client;
mod connection;
mod credentials;
mod error;
mod fetcher;
mod frame;
#[doc(hidden)]
pub mod fuzzing;
mod offsets;
mod partitioner;
mod ping;
mod position;
mod producer;
mod records;
mod route;
mod sasl;
mod settings;
mod stream;
mod topics;
mod transactions;
mod waits;

pub use client::{Client, TOPIC_WAIT, Topic, TopicPartition};
pub use credentials::{Credentials, Login, Sasl, ScramHash, Secret};
pub use error::KafkaError;
pub use fetcher::Fetcher;
pub use kafka_protocol::ResponseError;
pub use offsets::{Isolation, Place};
pub use partitioner::partition_of_key;
pub use position::{Cause, LogId, Lost, Position};
pub use producer::{Producer, ProducerSettings, Writer};
pub use records::{Compression, Fetched, Headers, Record};
pub use settings::{Guard, Settings};
pub use transactions::{OpenTransaction, Outcome, Prepared, Span, SpanReader, Transaction};
