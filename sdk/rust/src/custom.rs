//! Sources and sinks that an application implements, with connections to the outside.
//!
//! A connector runs in an instance of its own, which lasts as long as its subtask's attempt and may end at any time.
//! `docs/connect/writing-connectors.md` explains the guarantees, and `testing::check_sink` and
//! `testing::check_source` test them.
//!
//! ```
//! use millrace::custom::{CustomSink, SinkWriter};
//! use millrace::net::Connection;
//! use millrace::prelude::*;
//!
//! struct Lines(Connection);
//!
//! impl SinkWriter for Lines {
//!     type Record = String;
//!
//!     fn write(&mut self, _transaction: &str, lines: Vec<String>) -> Result<()> {
//!         self.0.send((lines.join("\n") + "\n").as_bytes())
//!     }
//! }
//!
//! fn forward(lines: &Stream<String>) {
//!     lines.sink_to(CustomSink::new(Raw, |_| Ok(Lines(Connection::open("logs.example.com", 5140)?))), "logs");
//! }
//! ```

mod context;
mod graph;
pub(crate) mod opened;
mod sink;
mod source;

pub use context::ConnectorContext;
#[doc(hidden)]
pub use graph::CONNECTOR;
pub use graph::{CustomSink, CustomSource};
pub use sink::SinkWriter;
pub use source::{Polled, SourceReader};
