//! The source and the sink `file`: a store (`file_system.rs`) and a format (`format.rs`, `text.rs`), in any combination.
//!
//! The source takes files to be written once, or follows local text while it grows and is rotated (`follow.rs`). The sink
//! `iceberg` writes its files as the sink `file` does.
//!
//! Invariants:
//! - File systems, formats and writers block. The types that implement the connectors' traits call them in blocking threads.
//! - Reading a split can resume from every offset that a reader returned, and gives the same rows.
//! - Output becomes visible only when it is complete; with checkpoints, when the checkpoint that covers it is complete.

mod file_sink;
pub mod file_system;
mod follow;
pub mod format;
pub mod partition;
pub mod sink;
mod source;
pub mod stored;
mod text;

use millrace_connector_api::{Connectors, Entry};

/// The connectors of this crate.
pub const CONNECTORS: Connectors = Connectors {
    sources: &[Entry::new::<source::options::FileSourceOptions>("file", |options| {
        Ok(Box::new(source::FileSource::parse(options)?))
    })],
    operators: &[],
    sinks: &[Entry::new::<sink::options::FileSinkOptions>("file", file_sink::parse)],
};
