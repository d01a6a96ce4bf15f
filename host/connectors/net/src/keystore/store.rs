//! What a file of certificates and keys contains.

use rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// The content of a file.
#[derive(Debug, Default)]
pub struct Store {
    /// All certificates. If there is a key, its certificate comes first, followed by the issuers.
    pub certificates: Vec<CertificateDer<'static>>,
    /// The first private key.
    pub key: Option<PrivateKeyDer<'static>>,
}

/// The passwords of a file; empty if none is given.
#[derive(Clone, Copy)]
pub struct Passwords<'a> {
    pub store: &'a str,
    /// `None` if only the certificates are needed.
    pub key: Option<&'a str>,
}
