//! Errors of certificates and handshakes.

use std::io;
use std::path::PathBuf;

use rustls::{AlertDescription, CertificateError, Error};

/// Why certificates cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read.
    #[error("cannot read {}: {reason}", path.display())]
    Unreadable { path: PathBuf, reason: io::Error },
    /// A file does not have the expected contents.
    #[error("{}: {reason}", path.display())]
    Unusable {
        path: PathBuf,
        /// The problem and the remedy.
        reason: String,
    },
}

impl TlsError {
    pub(crate) fn unusable(path: impl Into<PathBuf>, reason: impl Into<String>) -> Self {
        Self::Unusable { path: path.into(), reason: reason.into() }
    }
}

/// Explains a failed handshake to the cluster's operator.
pub(crate) fn explain(error: io::Error) -> io::Error {
    let Some(fault) = error.get_ref().and_then(|fault| fault.downcast_ref::<Error>()) else { return error };
    let reason = match fault {
        Error::InvalidMessage(_) => {
            "this process uses TLS, but the peer does not: set the same security.ssl.* options on all processes"
                .to_owned()
        }
        Error::NoCertificatesPresented => "the peer presented no certificate".to_owned(),
        Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
            "the peer's certificate was issued by another authority, which this process does not trust".to_owned()
        }
        Error::InvalidCertificate(CertificateError::Expired | CertificateError::ExpiredContext { .. }) => {
            "the peer's certificate has expired: renew it with `millrace certs`".to_owned()
        }
        Error::InvalidCertificate(
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. },
        ) => "the peer's certificate needs the extended key usages \"server auth\" and \"client auth\"".to_owned(),
        Error::AlertReceived(
            AlertDescription::CertificateRequired
            | AlertDescription::UnknownCA
            | AlertDescription::BadCertificate
            | AlertDescription::DecryptError,
        ) => "the peer does not accept this process's certificate".to_owned(),
        other => other.to_string(),
    };
    io::Error::new(error.kind(), reason)
}
