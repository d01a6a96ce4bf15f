//! The connectors of this build.
//!
//! A graph names a connector and configures it with a JSON object. [`source`], [`operator`] and [`sink`] find the
//! connector and parse its options. A large connector is a crate that the binary selects with a cargo feature
//! and passes to [`register`].
//!
//! A connector that runs as guest code can be listed or opened only if it comes from [`source_with_code`] or
//! [`sink_with_code`].

mod describe;
mod list;
mod manual;
mod registry;

pub use describe::{ChoiceDescription, ConnectorDescription, OptionDescription, connectors};
pub use list::register;
pub use manual::manual;
pub use millrace_connector_guest::{ComponentLoader, JobComponents, environment};
pub use registry::{operator, sink, sink_with_code, source, source_with_code};
