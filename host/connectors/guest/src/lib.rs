//! Sources and sinks that run as guest code, behind the traits of native ones (`sdk/wit/connector`).
//!
//! The connector `guest` runs one of the job's bundle. `webhook`, `mqtt` and `nats` run those of `host/runtimes/connectors`, which
//! the program includes; only their options are here.
//!
//! Invariants:
//! - Each reader, writer and listing has an instance of its own, within its tenant's limits.
//! - An instance reaches only granted endpoints, and reads only the secrets that its node names.
//! - The host names transactions and decides which to abort, so no sink needs to know about rescaling.

mod bundled;
mod code;
pub mod environment;
mod included;
mod instance;
mod outside;
mod reader;
mod sink;
mod source;
mod spec;
mod transaction;
mod undecodable;

use included::{mqtt, nats, webhook};
use millrace_connector_api::{ConnectorError, Connectors, Entry, SinkConnector, SourceConnector};
use millrace_graph::{GUEST_CONNECTOR, NativeConnector};
use sink::GuestSink;
use source::GuestSource;
use spec::{Options, Spec};

pub use code::{ComponentLoader, JobComponents};

/// The connectors without their code. They can describe and check themselves, but cannot be opened.
pub const CONNECTORS: Connectors = Connectors {
    sources: &[
        source_entry::<bundled::SourceOptions>(),
        source_entry::<mqtt::SourceOptions>(),
        source_entry::<nats::SourceOptions>(),
    ],
    operators: &[],
    sinks: &[
        sink_entry::<bundled::SinkOptions>(),
        sink_entry::<mqtt::SinkOptions>(),
        sink_entry::<nats::SinkOptions>(),
        sink_entry::<webhook::SinkOptions>(),
    ],
};

const fn source_entry<O: Options>() -> Entry<dyn SourceConnector> {
    Entry::new::<O>(O::NAME, |text| Ok(Box::new(GuestSource { spec: Spec::parse::<O>("source", text)?, code: None })))
}

const fn sink_entry<O: Options>() -> Entry<dyn SinkConnector> {
    Entry::new::<O>(O::NAME, |text| Ok(Box::new(GuestSink { spec: Spec::parse::<O>("sink", text)?, code: None })))
}

/// Returns a source with its code, or `None` if it is native.
///
/// # Errors
/// If the options are wrong, or the code cannot be loaded.
pub async fn source(
    connector: &NativeConnector,
    job: &JobComponents<'_>,
) -> Result<Option<Box<dyn SourceConnector>>, ConnectorError> {
    let spec = match connector.connector.as_str() {
        GUEST_CONNECTOR => Spec::parse::<bundled::SourceOptions>("source", &connector.options)?,
        mqtt::NAME => Spec::parse::<mqtt::SourceOptions>("source", &connector.options)?,
        nats::NAME => Spec::parse::<nats::SourceOptions>("source", &connector.options)?,
        _ => return Ok(None),
    };
    Ok(Some(Box::new(GuestSource { code: Some(job.load(&spec.place).await?), spec })))
}

/// Returns a sink with its code, or `None` if it is native.
///
/// # Errors
/// As for [`source`].
pub async fn sink(
    connector: &NativeConnector,
    job: &JobComponents<'_>,
) -> Result<Option<Box<dyn SinkConnector>>, ConnectorError> {
    let spec = match connector.connector.as_str() {
        GUEST_CONNECTOR => Spec::parse::<bundled::SinkOptions>("sink", &connector.options)?,
        mqtt::NAME => Spec::parse::<mqtt::SinkOptions>("sink", &connector.options)?,
        nats::NAME => Spec::parse::<nats::SinkOptions>("sink", &connector.options)?,
        webhook::NAME => Spec::parse::<webhook::SinkOptions>("sink", &connector.options)?,
        _ => return Ok(None),
    };
    Ok(Some(Box::new(GuestSink { code: Some(job.load(&spec.place).await?), spec })))
}
