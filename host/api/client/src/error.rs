//! Why a request failed.

use std::path::PathBuf;
use std::time::Duration;

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// No server answered, or the connection broke.
    #[error(
        "no answer from the cluster at {address}: {reason}\n\
         Is it running? Start a cluster with `millrace standalone`, or select another with -m HOST:PORT or \
         MILLRACE_JOBMANAGER."
    )]
    Unreachable { address: String, reason: String },
    /// A transfer broke off or fell silent.
    #[error("the transfer with the cluster at {address} was interrupted: {reason}; try again")]
    Interrupted { address: String, reason: String },
    /// The server answered with an error status.
    #[error("{}", errors.join("\n"))]
    Refused {
        status: u16,
        /// The server's error messages.
        errors: Vec<String>,
    },
    /// The response does not match the API.
    #[error(
        "the response to {path} does not match the API ({reason}): does the cluster run another version of Millrace?"
    )]
    UnexpectedAnswer {
        /// The request's path.
        path: String,
        reason: String,
    },
    /// The token has invalid characters.
    #[error("the token contains invalid characters: copy the whole token, starting with mrt_")]
    NoToken,
    /// The tenant's name has invalid characters.
    #[error("\"{0}\" is not a valid tenant name")]
    NoTenant(String),
    /// The file has no usable CA certificate.
    #[error("{}: {reason}: pass the ca.crt that `millrace certs` created", path.display())]
    Authority { path: PathBuf, reason: String },
    /// A local file cannot be read.
    #[error("cannot read {}: {source}", path.display())]
    LocalFile { path: PathBuf, source: std::io::Error },
    /// A local file cannot be written.
    #[error("cannot write {}: {source}", path.display())]
    LocalTarget { path: PathBuf, source: std::io::Error },
    /// A name or path cannot be part of a request, or names the wrong kind of thing.
    #[error("cannot use \"{name}\": {reason}")]
    BadName { name: String, reason: &'static str },
}

impl ClientError {
    pub(crate) fn unreachable(address: &str, error: &reqwest::Error) -> Self {
        // reqwest's own text describes only the outermost layer; the innermost error is the cause.
        let mut reason: &dyn std::error::Error = error;
        while let Some(source) = reason.source() {
            reason = source;
        }
        Self::Unreachable { address: address.to_owned(), reason: reason.to_string() }
    }

    pub(crate) fn interrupted(address: &str, error: &reqwest::Error) -> Self {
        Self::Interrupted { address: address.to_owned(), reason: millrace_http::explain(error) }
    }

    pub(crate) fn silent(address: &str, limit: Duration) -> Self {
        Self::Interrupted { address: address.to_owned(), reason: format!("nothing was transferred for {limit:?}") }
    }

    /// Returns whether the server answered with this HTTP status.
    pub fn is_status(&self, expected: u16) -> bool {
        matches!(self, Self::Refused { status, .. } if *status == expected)
    }
}
