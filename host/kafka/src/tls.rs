//! TLS for connections to brokers.

use std::sync::Arc;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};

use crate::error::KafkaError;
use crate::settings::Tls;

pub(crate) fn client(settings: &Tls) -> Result<Arc<ClientConfig>, KafkaError> {
    let wrong = |what: &str| KafkaError::Settings(format!("{what} cannot be used: PEM is expected"));
    let mut trusted = RootCertStore::empty();
    match &settings.authorities {
        Some(pem) => {
            let certificates = certificates(pem).ok_or_else(|| wrong("the CA certificates"))?;
            trusted.add_parsable_certificates(certificates);
        }
        None => {
            trusted.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
    }
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| KafkaError::Settings(error.to_string()))?
        .with_root_certificates(trusted);
    let config = match &settings.identity {
        None => builder.with_no_client_auth(),
        Some((chain, key)) => {
            let chain = certificates(chain).ok_or_else(|| wrong("this client's certificate"))?;
            let key =
                PrivateKeyDer::from_pem_slice(key.0.as_bytes()).map_err(|_| wrong("this client's private key"))?;
            let config = builder.with_client_auth_cert(chain, key);
            config
                .map_err(|error| KafkaError::Settings(format!("this client's certificate cannot be used: {error}")))?
        }
    };
    Ok(Arc::new(config))
}

/// Returns the certificates of a PEM text, or `None` if it has none or one cannot be read.
fn certificates(pem: &str) -> Option<Vec<CertificateDer<'static>>> {
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    read.ok().filter(|certificates| !certificates.is_empty())
}
