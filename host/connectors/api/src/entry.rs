//! How a crate lists its connectors.
//!
//! To add a connector, write two types and list both in an [`Entry`]. The first declares the options, and its doc
//! comments become the manual. The second holds the parsed options and implements [`SourceConnector`],
//! [`SinkConnector`] or [`OperatorConnector`].

use schemars::{JsonSchema, Schema};

use crate::connector::{OperatorConnector, SinkConnector, SourceConnector};
use crate::error::ConnectorError;
use crate::options::schema_of;

/// The connectors of a crate.
pub struct Connectors {
    pub sources: &'static [Entry<dyn SourceConnector>],
    pub operators: &'static [Entry<dyn OperatorConnector>],
    pub sinks: &'static [Entry<dyn SinkConnector>],
}

/// A connector in the list.
pub struct Entry<C: ?Sized> {
    /// The name in graphs.
    pub name: &'static str,
    /// The schema of the options, which also describes the connector.
    pub schema: fn() -> Schema,
    /// Parses the options.
    pub read: fn(&str) -> Result<Box<C>, ConnectorError>,
}

impl<C: ?Sized> Entry<C> {
    /// Creates the entry of a connector whose options have type `O`.
    pub const fn new<O: JsonSchema>(name: &'static str, read: fn(&str) -> Result<Box<C>, ConnectorError>) -> Self {
        Self { name, schema: schema_of::<O>, read }
    }
}
