//! Negotiates TLS as libpq's `sslmode` says.

use std::sync::Arc;

use bytes::BytesMut;
use millrace_connector_api::AccessPolicy;
use millrace_connector_net::tls_options::{TlsOptions, unusable};
use postgres_protocol::message::frontend;
use ring::digest::{SHA256, SHA384, SHA512, digest};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::messages::Stream;
use super::url::{SslMode, Url};
use crate::error::{Error, Result};

/// Returns the stream to log in on. With TLS, also returns the hash that binds a login to the server's certificate.
pub async fn negotiate(
    mut socket: TcpStream,
    url: &Url,
    options: &TlsOptions,
    policy: &AccessPolicy,
) -> Result<(Box<dyn Stream>, Option<Vec<u8>>)> {
    let by_default = if options.authorities.is_some() { SslMode::VerifyFull } else { SslMode::Prefer };
    let mode = url.ssl_mode.unwrap_or(by_default);
    if mode == SslMode::Disable {
        return Ok((Box::new(socket), None));
    }
    let mut request = BytesMut::new();
    frontend::ssl_request(&mut request);
    socket.write_all(&request).await?;
    // Reading a single byte leaves everything that follows it to TLS.
    match socket.read_u8().await? {
        b'S' => {}
        b'N' if mode == SslMode::Prefer => return Ok((Box::new(socket), None)),
        b'N' => {
            return Err(Error::unusable(
                "the server does not offer TLS",
                "enable ssl on the server, or set sslmode=disable in the URL (for postgres-cdc in SQL: \
                 'debezium.database.sslmode')",
            ));
        }
        _ => return Err(Error::Protocol("unexpected reply to the TLS request")),
    }
    let name = ServerName::try_from(url.bare_host().to_owned()).map_err(|error| unusable(&error))?;
    let connector = TlsConnector::from(Arc::new(config(mode, options, policy).await?));
    let stream = connector.connect(name, socket).await.map_err(|error| {
        let remedy = "set tls.authorities to the CA certificate that signed the server's certificate, and connect \
                      with a host name that the server's certificate lists. An X.509 version 1 certificate must be \
                      reissued with a subjectAltName";
        Error::unusable(format!("the TLS handshake failed: {error}"), remedy)
    })?;
    let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
    let binding = certificate.map(|certificate| end_point_hash(certificate));
    Ok((Box::new(stream), binding))
}

async fn config(mode: SslMode, options: &TlsOptions, policy: &AccessPolicy) -> Result<ClientConfig> {
    let mut tls = options.read(policy).await?.decode().await?;
    let verifies = tls.authorities.is_some() || matches!(mode, SslMode::VerifyCa | SslMode::VerifyFull);
    tls.accepts_any_name |= mode != SslMode::VerifyFull;
    let config = if verifies { tls.config() } else { tls.unverified_config() };
    Ok(config.map_err(|error| unusable(&error))?)
}

/// Hashes a certificate as RFC 5929 says: with the function of its signature, and at least with SHA-256. A wrong guess
/// only fails the login.
fn end_point_hash(certificate: &[u8]) -> Vec<u8> {
    const RSA: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01";
    const ECDSA: &[u8] = b"\x06\x08\x2a\x86\x48\xce\x3d\x04\x03";
    let names = |family: &[u8], member: u8| {
        certificate.windows(family.len() + 1).any(|id| id.split_last() == Some((&member, family)))
    };
    let function = match () {
        () if names(RSA, 12) || names(ECDSA, 3) => &SHA384,
        () if names(RSA, 13) || names(ECDSA, 4) => &SHA512,
        () => &SHA256,
    };
    digest(function, certificate).as_ref().to_vec()
}
