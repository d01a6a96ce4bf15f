//! Presents and verifies certificates for a process of the cluster. Each handshake uses the current certificates.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert, WebPkiClientVerifier};
use rustls::sign::CertifiedKey;
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use crate::certificates::Reloaded;
use crate::facts::CertificateFacts;

/// Presents this process's certificate, and verifies those of others against the trusted authorities.
#[derive(Debug)]
pub(crate) struct Member {
    reloaded: Arc<Reloaded>,
    /// Whether the authority may also issue certificates to others, so that a server's names have to be checked.
    compares_names: bool,
}

impl Member {
    pub(crate) fn new(reloaded: Arc<Reloaded>, compares_names: bool) -> Arc<Self> {
        Arc::new(Self { reloaded, compares_names })
    }

    pub(crate) fn expires_at_s(&self) -> Option<i64> {
        self.reloaded.current().expires_at_s()
    }

    /// Returns whether a certificate has a name of this process's own. Whoever holds it can serve this cluster's
    /// clients, so it is a member's.
    fn shares_a_name(&self, other: &CertificateDer<'_>) -> bool {
        let names = |der: &CertificateDer<'_>| CertificateFacts::of(der).map(|facts| facts.names).unwrap_or_default();
        let own = self.shown().cert.first().map(names).unwrap_or_default();
        names(other).iter().any(|name| own.iter().any(|own| own.eq_ignore_ascii_case(name)))
    }

    fn shown(&self) -> Arc<CertifiedKey> {
        Arc::clone(&self.reloaded.current().shown)
    }
}

impl ResolvesServerCert for Member {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.shown())
    }
}

impl ResolvesClientCert for Member {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.shown())
    }

    fn has_certs(&self) -> bool {
        true
    }
}

impl ClientCertVerifier for Member {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let trusted = Arc::clone(&self.reloaded.current().trusted);
        let verifier = WebPkiClientVerifier::builder_with_provider(trusted, Arc::clone(self.reloaded.provider()))
            .build()
            .map_err(|error| Error::General(error.to_string()))?;
        verifier.verify_client_cert(end_entity, intermediates, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, cert, signed, &self.reloaded.provider().signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, cert, signed, &self.reloaded.provider().signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.reloaded.provider().signature_verification_algorithms.supported_schemes()
    }
}

impl ServerCertVerifier for Member {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let certificate = ParsedCertificate::try_from(end_entity)?;
        let current = self.reloaded.current();
        let trusted = if self.compares_names { current.of_members() } else { Arc::clone(&current.trusted) };
        let algorithms = self.reloaded.provider().signature_verification_algorithms.all;
        verify_server_cert_signed_by_trust_anchor(&certificate, &trusted, intermediates, now, algorithms)?;
        if self.compares_names && !self.shares_a_name(end_entity) {
            verify_server_name(&certificate, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        ClientCertVerifier::verify_tls12_signature(self, message, cert, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        ClientCertVerifier::verify_tls13_signature(self, message, cert, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        ClientCertVerifier::supported_verify_schemes(self)
    }
}
