//! `millrace.toml`: the manifest of a bundle.

mod check;
mod error;
mod graph;
mod quantity;
mod runtime;
mod toml_depth;
mod toml_text;

use std::collections::BTreeMap;

use millrace_types::SandboxLimits;
use serde::{Deserialize, Serialize};

pub(crate) use check::{check_path, is_component_name};
pub use error::ManifestError;
pub use graph::{ManifestEdge, ManifestGraph, ManifestNode, NativeSpec};
pub use quantity::{Duration, MemorySize};
pub use runtime::{Runtime, SdkVersion};
pub use toml_text::parse_toml;

/// Maximum length of a manifest, in bytes.
pub(crate) const MANIFEST_BYTES_MAX: usize = 256 * 1024;

/// The manifest of a bundle.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Manifest {
    pub application: Application,
    /// Its components, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub components: BTreeMap<String, ComponentSpec>,
    /// The permissions that it requests.
    #[serde(default, skip_serializing_if = "Capabilities::is_empty")]
    pub capabilities: Capabilities,
    /// Its graph, if no builder returns one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub graph: Option<ManifestGraph>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Application {
    pub name: String,
    pub version: String,
    /// Selects the behaviour of the SDKs where releases differ. Absent means the first edition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edition: Option<u16>,
    /// The component that has the builder. It also runs operators that name no component. Optional if the manifest has
    /// a `[graph]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<String>,
    /// The default parallelism of nodes. A run may override it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parallelism: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ComponentSpec {
    /// Its file in the bundle.
    pub path: String,
    /// The command that builds it, run by `millrace build` in `folder`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build: Option<Vec<String>>,
    /// The component's source folder, which defaults to the manifest's folder. The command runs there, and `files` are
    /// relative to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub folder: Option<String>,
    /// The command's output file, which `millrace build` reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub artifact: Option<String>,
    /// The interpreter that runs the application in `files`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runtime: Option<Runtime>,
    /// Whether `millrace build` leaves the interpreter out, so that the cluster supplies it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub thin: bool,
    /// The oldest SDK that the cluster's runtime may have. `millrace build` sets it in a thin bundle.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sdk_version: Option<SdkVersion>,
    /// Files and folders that become part of the component.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<String>,
    /// Which values the functions of a language other than Rust pass on and keep.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub values: Option<Values>,
    /// Python: whether the build adds the packages of `pyproject.toml` and `requirements.txt`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub install_dependencies: bool,
    /// JavaScript: the locales that `Intl` knows, besides the usual ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub locales: Vec<String>,
    /// Limits of its instances.
    #[serde(default, skip_serializing_if = "ComponentLimits::is_empty")]
    pub limits: ComponentLimits,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Values {
    /// Values are converted to JSON: a tuple arrives as a list. This is the default.
    Json,
    /// A value comes back as it went in, or is refused.
    Exact,
}

/// Tightens the cluster's limits for a component's instances. Values above the cluster's limits have no effect.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ComponentLimits {
    /// Linear memory, such as `256 MiB`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory: Option<MemorySize>,
    /// Maximum duration of one call, such as `10 s`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub call_deadline: Option<Duration>,
    /// Maximum output of one call, such as `256 MiB`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub output_per_call: Option<MemorySize>,
}

impl ComponentLimits {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the limits of an instance: the cluster's, or lower ones that the component requests.
    pub fn resolve(&self, cluster: &SandboxLimits) -> SandboxLimits {
        let lower = |asked: Option<u64>, limit: u64| asked.map_or(limit, |asked| asked.min(limit));
        let memory = self.memory.as_ref().map(MemorySize::bytes);
        let deadline = self.call_deadline.as_ref().map(Duration::ms);
        let output = self.output_per_call.as_ref().map(MemorySize::bytes);
        SandboxLimits {
            memory_bytes_max: lower(memory, cluster.memory_bytes_max),
            call_deadline_ms: lower(deadline, cluster.call_deadline_ms),
            output_bytes_per_call_max: lower(output, cluster.output_bytes_per_call_max),
            ..cluster.clone()
        }
    }
}

/// The permissions that an application requests. Only the tenant's policy grants them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Capabilities {
    /// Environment variables.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub env: Vec<String>,
    /// Hosts that it sends HTTP requests to, as `host` or `host:port`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub http: Vec<String>,
    /// Addresses that it connects to, as `host:port`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sockets: Vec<String>,
}

impl Capabilities {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Manifest {
    /// Returns the component that builds the graph; `None` if the manifest declares the graph.
    pub fn builder(&self) -> Option<&str> {
        self.application.entry.as_deref().filter(|_| self.graph.is_none())
    }

    /// Reads and checks a manifest.
    ///
    /// # Errors
    /// If the manifest is invalid. The error names the problem and its location.
    pub fn parse(file: &(impl AsRef<[u8]> + ?Sized)) -> Result<Self, ManifestError> {
        let file = file.as_ref();
        if file.len() > MANIFEST_BYTES_MAX {
            return Err(ManifestError::TooLarge { actual: file.len(), limit: MANIFEST_BYTES_MAX });
        }
        let manifest: Self = parse_toml(file).map_err(ManifestError::Syntax)?;
        manifest.check()?;
        Ok(manifest)
    }

    /// Writes the manifest; [`Manifest::parse`] reads it back.
    ///
    /// # Errors
    /// If the manifest is invalid.
    pub fn to_toml(&self) -> Result<String, ManifestError> {
        self.check()?;
        toml::to_string(self).map_err(|cause| ManifestError::Syntax(cause.to_string()))
    }
}
