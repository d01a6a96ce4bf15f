//! Whom a client trusts, and which certificate it presents.

use std::sync::Arc;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};

use crate::verifier::{Authorities, Verifier};

/// Why a client cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error("the CA certificates cannot be used: {0}")]
    Authorities(String),
    #[error("the client's certificate and key cannot be used: {0}")]
    Identity(rustls::Error),
    #[error("TLS cannot be set up: {0}")]
    Tls(rustls::Error),
    #[error("the HTTP client cannot be set up: {0}")]
    Client(#[from] reqwest::Error),
}

/// TLS settings of a client. By default it trusts the machine's authorities and presents no certificate.
#[derive(Debug, Default)]
pub struct Tls {
    /// The only authorities to trust. `None` stands for the machine's, which `SSL_CERT_FILE` and `SSL_CERT_DIR` replace.
    pub authorities: Option<Vec<CertificateDer<'static>>>,
    /// Whether a certificate from `authorities` is accepted whichever host it names. This never applies to the
    /// machine's authorities, from which anybody can get a certificate.
    pub accepts_any_name: bool,
    pub identity: Option<Identity>,
}

/// A client certificate.
#[derive(Debug)]
pub struct Identity {
    /// The client's own certificate, then its issuers.
    pub chain: Vec<CertificateDer<'static>>,
    pub key: PrivateKeyDer<'static>,
}

impl Tls {
    /// Trusts only the authorities of a PEM text.
    ///
    /// # Errors
    /// If the text is damaged or has no certificate.
    pub fn trusting(pem: &[u8]) -> Result<Self, SetupError> {
        match CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>() {
            Ok(found) if !found.is_empty() => Ok(Self { authorities: Some(found), ..Self::default() }),
            _ => Err(SetupError::Authorities("there is no certificate in PEM".to_owned())),
        }
    }

    /// Returns the configuration of connections.
    ///
    /// # Errors
    /// If a certificate or the key cannot be used.
    pub fn config(self) -> Result<ClientConfig, SetupError> {
        let authorities = match self.authorities {
            None => Authorities::Machine,
            Some(certificates) => {
                let mut roots = RootCertStore::empty();
                roots.add_parsable_certificates(certificates.iter().cloned());
                if roots.is_empty() {
                    return Err(SetupError::Authorities("there is no valid certificate".to_owned()));
                }
                Authorities::Private { roots, certificates, accepts_any_name: self.accepts_any_name }
            }
        };
        Self::config_with(authorities, self.identity)
    }

    /// Returns the configuration of connections that are encrypted without knowing who the server is, as with
    /// PostgreSQL's `sslmode=require`.
    ///
    /// # Errors
    /// If the client's certificate or key cannot be used.
    pub fn unverified_config(self) -> Result<ClientConfig, SetupError> {
        Self::config_with(Authorities::Any, self.identity)
    }

    fn config_with(authorities: Authorities, identity: Option<Identity>) -> Result<ClientConfig, SetupError> {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier = Verifier { authorities, algorithms: provider.signature_verification_algorithms };
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(SetupError::Tls)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        match identity {
            None => Ok(builder.with_no_client_auth()),
            Some(Identity { chain, key }) => builder.with_client_auth_cert(chain, key).map_err(SetupError::Identity),
        }
    }
}
