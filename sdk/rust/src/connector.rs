//! The host's connectors, and sources that the application implements.

mod change;
mod datagen;
mod file;
mod guest;
mod http;
mod kafka;
mod native;
mod sinks;

pub use change::Change;
pub use datagen::DatagenSource;
pub use file::{FileSink, FileSource};
pub use http::{HttpAnswer, HttpLookup};
pub use kafka::{KafkaFields, KafkaRecord, KafkaSink, KafkaSource, KafkaTopic};
pub use native::{NativeOperator, NativeSink, NativeSource};
pub use sinks::{CollectSink, DiscardSink, PrintSink};
