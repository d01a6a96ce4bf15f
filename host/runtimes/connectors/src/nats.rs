//! The source and the sink `nats`, for JetStream.

mod client;
mod consumer;
mod publisher;
mod reader;
mod time;

pub use publisher::Publisher;
pub use reader::Reader;
