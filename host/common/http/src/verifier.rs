//! Verifies the certificates of servers, with the checks of `rustls`.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

/// How long the machine's authorities are cached. After that, an authority that an admin has added takes effect.
const MACHINE_CACHED_FOR: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(crate) enum Authorities {
    /// Every certificate is accepted.
    Any,
    Machine,
    Private {
        roots: RootCertStore,
        certificates: Vec<CertificateDer<'static>>,
        accepts_any_name: bool,
    },
}

#[derive(Debug)]
pub(crate) struct Verifier {
    pub(crate) authorities: Authorities,
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        presented: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = ParsedCertificate::try_from(presented)?;
        let issued_by = |roots: &RootCertStore| {
            verify_server_cert_signed_by_trust_anchor(&parsed, roots, intermediates, now, self.algorithms.all)
        };
        match &self.authorities {
            Authorities::Any => {}
            Authorities::Machine => {
                issued_by(&machine())?;
                verify_server_name(&parsed, name)?;
            }
            Authorities::Private { roots, certificates, accepts_any_name } => {
                let is_listed = certificates.iter().any(|listed| listed.as_ref() == presented.as_ref());
                match issued_by(roots) {
                    // Java and OpenSSL accept a server whose own certificate is in the trust store. `rustls` finds no
                    // issuer for it, or objects that it is marked as an authority, as self-signed ones usually are.
                    // It checks the period of validity before either.
                    Err(Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::Other(_)))
                        if is_listed => {}
                    verified => verified?,
                }
                if !accepts_any_name {
                    verify_server_name(&parsed, name)?;
                }
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Returns the machine's authorities.
fn machine() -> Arc<RootCertStore> {
    static CACHED: Mutex<Option<(Instant, Arc<RootCertStore>)>> = Mutex::new(None);
    // Poisoning is harmless: the value is replaced as a whole.
    let mut cached = CACHED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((read_at, roots)) = &*cached
        && read_at.elapsed() < MACHINE_CACHED_FOR
    {
        return Arc::clone(roots);
    }
    let found = rustls_native_certs::load_native_certs();
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(found.certs);
    if roots.is_empty() {
        let errors = found.errors;
        tracing::warn!(?errors, "this machine has no CA certificates: install them, or set SSL_CERT_FILE");
    }
    let roots = Arc::new(roots);
    *cached = Some((Instant::now(), Arc::clone(&roots)));
    roots
}
