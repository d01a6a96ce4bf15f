//! Apache Kafka, as one process that is broker and controller. `MILLRACE_TEST_KAFKA_VERSION` selects another version.

mod server;
mod shared;

pub use server::{KafkaServer, Listeners, PARTITIONS, PASSWORD, Speed, USER, version};
pub use shared::{SharedKafka, serve_shared};
