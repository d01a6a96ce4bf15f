//! TLS for the REST API: the server presents a certificate, and clients authenticate with tokens.

use std::sync::Arc;

use rustls::{ClientConfig, RootCertStore, ServerConfig};

use crate::certificates::{CertificateFiles, Reloaded};
use crate::error::TlsError;
use crate::incoming::Acceptor;
use crate::member::Member;

/// Answer to a client that speaks plain HTTP to a server with TLS.
const PLAIN_HTTP: &str = "HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\nconnection: close\r\ncontent-length: 46\r\n\r\n\
                          This server speaks HTTPS: write https:// here.";

/// TLS settings of a REST server, and of requests to other members' REST servers; unencrypted by default. Cheap to
/// clone.
#[derive(Debug, Clone, Default)]
pub struct RestTls(Option<Configurations>);

#[derive(Debug, Clone)]
struct Configurations {
    server: Arc<ServerConfig>,
    /// For requests to other members; `None` if no trusted authority is configured.
    client: Option<ClientConfig>,
    member: Arc<Member>,
}

impl RestTls {
    /// Serves HTTPS with the certificate in these files.
    ///
    /// # Errors
    /// If the files cannot be used.
    pub fn open(files: CertificateFiles) -> Result<Self, TlsError> {
        let keystore = files.keystore.clone();
        let unusable = |error: &dyn std::fmt::Display| TlsError::unusable(&keystore, error.to_string());
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let reloaded = Arc::new(Reloaded::open(files, Arc::clone(&provider))?);
        let believes = !reloaded.current().of_members().is_empty();
        let member = Member::new(reloaded, true);
        let mut server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(|error| unusable(&error))?
            .with_no_client_auth()
            .with_cert_resolver(Arc::clone(&member) as _);
        server.alpn_protocols = vec![b"http/1.1".to_vec()];
        let client = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| unusable(&error))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::clone(&member) as _)
            .with_no_client_auth();
        Ok(Self(Some(Configurations { server: Arc::new(server), client: believes.then_some(client), member })))
    }

    /// Returns an acceptor with the same certificate for another protocol than HTTP, by its name in ALPN.
    pub fn acceptor_for(&self, protocol: &str) -> Option<Acceptor> {
        let mut server = ServerConfig::clone(&self.0.as_ref()?.server);
        server.alpn_protocols = vec![protocol.into()];
        Some(Acceptor::new(Arc::new(server), ""))
    }

    /// Returns whether the server speaks HTTPS.
    pub fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    /// Returns when the certificate in use, or one of its chain, expires, in seconds since 1970.
    pub fn expires_at_s(&self) -> Option<i64> {
        self.0.as_ref()?.member.expires_at_s()
    }

    /// Returns `http` or `https`.
    pub fn scheme(&self) -> &'static str {
        if self.is_enabled() { "https" } else { "http" }
    }

    /// Returns the acceptor for client connections.
    pub fn acceptor(&self) -> Acceptor {
        self.0.as_ref().map_or_else(Acceptor::default, |both| Acceptor::new(Arc::clone(&both.server), PLAIN_HTTP))
    }

    /// Returns whether this process can verify the REST servers of other members.
    pub fn knows_members(&self) -> bool {
        self.0.as_ref().is_none_or(|both| both.client.is_some())
    }

    /// Returns the TLS configuration for requests to the REST servers of other members.
    ///
    /// # Errors
    /// If the library supports none of the default TLS versions.
    pub fn client(&self) -> Result<ClientConfig, rustls::Error> {
        if let Some(client) = self.0.as_ref().and_then(|both| both.client.clone()) {
            return Ok(client);
        }
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        Ok(ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(RootCertStore::empty())
            .with_no_client_auth())
    }
}
