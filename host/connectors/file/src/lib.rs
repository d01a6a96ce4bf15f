//! Files as a data lake has them: written once, in S3 or in a folder, in any format, and committed to Iceberg tables.
//!
//! The source and the sink `file` work on a file system (`file_system.rs`) and a format (`format.rs`). They leave local
//! text to `millrace_connector_file::local`, which follows files while they grow and are rotated. The sink `iceberg` writes
//! its files as the sink `file` does.
//!
//! Invariant: file systems, formats and writers block. The types that implement the connectors' traits call them in
//! blocking threads.

mod file_sink;
pub mod file_system;
pub mod format;
pub mod local;
pub mod partition;
pub mod sink;
mod source;
pub mod stored;

use millrace_connector_api::{Connectors, Entry};

use crate::local::{FileSinkOptions, FileSourceOptions};

/// The connectors of this crate.
pub const CONNECTORS: Connectors = Connectors {
    sources: &[Entry::new::<FileSourceOptions>("file", source::parse)],
    operators: &[],
    sinks: &[Entry::new::<FileSinkOptions>("file", file_sink::parse)],
};
