//! Mutual TLS between the processes of a cluster.

use std::io;
use std::sync::Arc;

use http::Uri;
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use rustls::server::NoServerSessionStorage;
use rustls::version::TLS13;
use rustls::{ClientConfig, ServerConfig};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tower::Service;

use crate::certificates::{CertificateFiles, Reloaded};
use crate::error::{TlsError, explain};
use crate::incoming::Acceptor;
use crate::member::Member;
use crate::stream::Stream;

/// TLS settings for connections between the processes of a cluster; unencrypted by default. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct PeerTls(Option<Configurations>);

#[derive(Debug, Clone)]
struct Configurations {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    member: Arc<Member>,
}

impl PeerTls {
    /// Requires both sides to present a certificate issued by the CA in `files`.
    ///
    /// # Errors
    /// If the files cannot be used.
    pub fn mutual(files: CertificateFiles) -> Result<Self, TlsError> {
        let keystore = files.keystore.clone();
        let unusable = |reason: String| TlsError::unusable(&keystore, reason);
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let reloaded = Arc::new(Reloaded::open(files, Arc::clone(&provider))?);
        if reloaded.current().trusted.is_empty() {
            return Err(unusable(
                "no trusted certificate authority is configured: set security.ssl.internal.truststore, or put ca.crt \
                 beside tls.crt"
                    .to_owned(),
            ));
        }
        // The authority issues certificates only to this cluster's processes, so names need no check.
        let member = Member::new(reloaded, false);
        let mut server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&TLS13])
            .map_err(|error| unusable(error.to_string()))?
            .with_client_cert_verifier(Arc::clone(&member) as _)
            .with_cert_resolver(Arc::clone(&member) as _);
        // A resumed session would rely on a certificate that may no longer be valid.
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
        let client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])
            .map_err(|error| unusable(error.to_string()))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::clone(&member) as _)
            .with_client_cert_resolver(Arc::clone(&member) as _);
        Ok(Self(Some(Configurations { server: Arc::new(server), client: Arc::new(client), member })))
    }

    /// Returns when the certificate in use, or one of its chain, expires, in seconds since 1970.
    pub fn expires_at_s(&self) -> Option<i64> {
        self.0.as_ref()?.member.expires_at_s()
    }

    /// Returns the acceptor for incoming connections.
    pub fn acceptor(&self) -> Acceptor {
        self.0.as_ref().map_or_else(Acceptor::default, |both| Acceptor::new(Arc::clone(&both.server), ""))
    }

    /// Connects to `HOST:PORT`, including the handshake.
    ///
    /// # Errors
    /// If nobody answers there, or one side does not accept the other's certificate.
    pub async fn connect(&self, address: &str) -> io::Result<Stream> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let Some(Configurations { client, .. }) = &self.0 else { return Ok(Stream::Plain(stream)) };
        let name = ServerName::IpAddress(stream.peer_addr()?.ip().into());
        let secured = TlsConnector::from(Arc::clone(client)).connect(name, stream).await.map_err(explain)?;
        Ok(Stream::Encrypted(Box::new(secured.into())))
    }

    /// Returns a connector for gRPC clients.
    pub fn connector(
        &self,
    ) -> impl Service<Uri, Response = TokioIo<Stream>, Error = io::Error, Future: Send> + Send + 'static {
        let tls = self.clone();
        tower::service_fn(move |uri: Uri| {
            let tls = tls.clone();
            async move {
                let address = uri.authority().map_or("", |authority| authority.as_str());
                tls.connect(address).await.map(TokioIo::new)
            }
        })
    }
}
