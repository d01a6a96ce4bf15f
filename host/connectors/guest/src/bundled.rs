//! The options of the source and the sink `guest`.

use millrace_connector_api::SecretName;
use millrace_connector_api::options::Span;
use millrace_graph::GUEST_CONNECTOR;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::spec::{Options, Place, Spec};

/// Reads with a source that a component of the bundle implements. The SDKs set these options themselves; see
/// [writing-connectors.md](writing-connectors.md).
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct SourceOptions {
    /// The source's name in its component.
    name: String,
    /// The component; the one with the builder unless set.
    component: Option<String>,
    /// Passed to the source.
    options: Option<Map<String, Value>>,
    /// The names of the secrets that the source may read.
    #[serde(default)]
    secrets: Vec<String>,
    /// Whether all splits end. Otherwise a subtask starts all its splits at once.
    #[serde(default)]
    bounded: bool,
    /// How often to ask for new splits; only when the job is submitted unless set.
    discovery_interval: Option<Span>,
}

/// Writes with a sink that a component of the bundle implements. The SDKs set these options themselves; see
/// [writing-connectors.md](writing-connectors.md).
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct SinkOptions {
    /// The sink's name in its component.
    name: String,
    /// The component; the one with the builder unless set.
    component: Option<String>,
    /// Passed to the sink.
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
