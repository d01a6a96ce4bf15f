//! The option `s3` of connectors, which says how they reach S3 or a compatible server.

use millrace_connector_api::{ConnectorError, SecretName};
use millrace_connector_net::tls_options::TlsOptions;
use schemars::JsonSchema;
use serde::Deserialize;

/// The beginning of paths in S3.
pub const S3_SCHEME: &str = "s3://";

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct S3Options {
    /// The server, as `https://HOST` or `http://HOST:PORT`; Amazon's for the region unless set. The cluster has to allow
    /// that address.
    pub endpoint: Option<String>,
    /// The region of the buckets.
    #[schemars(extend("default" = REGION))]
    region: Option<String>,
    /// Whether requests name the bucket in the path instead of the host name. Unless set: whether `endpoint` is set.
    pub path_style: Option<bool>,
    /// Id of the key. Without one, requests are anonymous: jobs never get the credentials of the cluster.
    pub access_key: Option<SecretName>,
    /// The key.
    pub secret_key: Option<SecretName>,
    /// The token of a temporary key.
    pub session_token: Option<SecretName>,
    /// Certificates for `https://`.
    pub tls: Option<TlsOptions>,
}

const REGION: &str = "us-east-1";

impl S3Options {
    pub fn region(&self) -> &str {
        self.region.as_deref().unwrap_or(REGION)
    }
}

/// Returns the error for options that only the crate `connector-lake` supports.
pub(super) fn needs_lake(kind: &'static str) -> ConnectorError {
    let reason = "this build of Millrace has only local, plain text: build it with the feature \"lake\"".to_owned();
    ConnectorError::Options { kind, connector: "file", reason }
}
