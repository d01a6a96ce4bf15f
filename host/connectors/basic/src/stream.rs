//! The source and sink `stream`, for the streams that the cluster stores (`docs/decisions/063-streams.md`).

mod open;
mod reader;
mod sink;
mod source;
mod split;

pub use sink::{SinkOptions, StreamSink};
pub use source::{SourceOptions, StreamSource};
