//! Options of the REST server.

use std::path::PathBuf;

use millrace_tls::RestTls;
use millrace_types::LogTail;

use crate::audit::AuditLog;
use crate::oidc::Oidc;
use crate::origin::Origin;

/// Options of the REST server.
#[derive(Debug, Clone)]
pub struct RestOptions {
    /// The address to listen on, as `HOST:PORT`; port 0 picks a free port.
    pub listen: String,
    /// The address for clients of PostgreSQL, if they are served.
    pub postgres_listen: Option<String>,
    /// A path that requests may begin with, such as `/millrace`; or empty.
    pub path_prefix: String,
    /// Whether clients need a token: Millrace's `security.authentication.enabled`.
    pub authentication: bool,
    /// An identity provider whose tokens are accepted in addition to the cluster's own.
    pub oidc: Option<Oidc>,
    /// The certificate of the server.
    pub tls: RestTls,
    /// The log of requests that may change something.
    pub audit: Option<AuditLog>,
    /// Web origins that may use the API, besides the server's own.
    pub allowed_origins: Vec<Origin>,
    /// Web origins whose pages may call `/streams` with a token.
    pub stream_origins: Vec<Origin>,
    /// Maximum size of an uploaded bundle, in bytes.
    pub upload_bytes_max: u64,
    /// The folder for unnamed files that hold uploads in progress.
    pub scratch: PathBuf,
    /// Millrace's version.
    pub version: String,
    /// The options of the process, by name, without secrets.
    pub configuration: Vec<(String, String)>,
    pub process_log: LogTail,
    /// Whether clients may upload, run and delete bundles, and upgrade jobs: Flink's `web.submit.enable`. False for a
    /// process that runs a single application.
    pub submissions: bool,
}
