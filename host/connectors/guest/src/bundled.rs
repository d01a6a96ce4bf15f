//! The options of the source and the sink `guest`.

use millrace_connector_api::SecretName;
use millrace_connector_api::options::Span;
use millrace_graph::GUEST_CONNECTOR;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::spec::{Options, Place, Spec};

/// Runs a custom source implemented by a Wasm component in the application's bundle. The SDKs set these options for
/// you; see [writing-connectors.md](writing-connectors.md).
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct SourceOptions {
    /// The source's name in its component.
    name: String,
    /// The component that implements the connector. Defaults to the component that builds the job graph.
    component: Option<String>,
    /// Options passed to the custom source.
    options: Option<Map<String, Value>>,
    /// The names of the secrets that the source may read.
    #[serde(default)]
    secrets: Vec<String>,
    /// Whether every split is finite. If `false`, a subtask reads all of its splits concurrently.
    #[serde(default)]
    bounded: bool,
    /// How often to discover new splits. By default, splits are listed only when the job is submitted.
    discovery_interval: Option<Span>,
}

/// Runs a custom sink implemented by a Wasm component in the application's bundle. The SDKs set these options for you;
/// see [writing-connectors.md](writing-connectors.md).
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct SinkOptions {
    /// The sink's name in its component.
    name: String,
    /// The component that implements the connector. Defaults to the component that builds the job graph.
    component: Option<String>,
    /// Options passed to the custom sink.
    options: Option<Map<String, Value>>,
    /// The names of the secrets that the sink may read.
    #[serde(default)]
    secrets: Vec<String>,
}

impl Options for SourceOptions {
    const NAME: &'static str = GUEST_CONNECTOR;

    fn spec(self) -> Result<Spec, String> {
        let Self { name, component, options, secrets, bounded, discovery_interval } = self;
        let spec = SinkOptions { name, component, options, secrets }.spec()?;
        Ok(Spec { is_bounded: bounded, discovery_interval: discovery_interval.map(|span| span.0), ..spec })
    }
}

impl Options for SinkOptions {
    const NAME: &'static str = GUEST_CONNECTOR;

    fn spec(self) -> Result<Spec, String> {
        let secrets = self.secrets.iter().map(|name| SecretName::new(name)).collect::<Result<_, _>>()?;
        let place = self.component.map_or(Place::Builder, Place::Named);
        Ok(Spec { secrets, ..Spec::new(place, self.name, self.options.into()) })
    }
}
