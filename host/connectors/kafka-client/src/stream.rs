//! Opens the byte stream to a broker, and tells a refused certificate from a broken connection.

use std::io;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{AlertDescription, ClientConfig};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::error::KafkaError;

pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

pub(crate) async fn open(address: &str, tls: Option<Arc<ClientConfig>>) -> Result<Box<dyn Duplex>, KafkaError> {
    let tcp = TcpStream::connect(address).await.map_err(|error| broken(address, &error))?;
    tcp.set_nodelay(true).map_err(|error| broken(address, &error))?;
    let Some(config) = tls else { return Ok(Box::new(tcp)) };
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
    let name = ServerName::try_from(host).map_err(|error| refusal(address, error.to_string()))?;
    match TlsConnector::from(config).connect(name, tcp).await {
        Ok(secured) => Ok(Box::new(secured)),
        Err(error) => Err(match cause(&error) {
            // A load balancer without a broker behind it closes the connection. So does a listener without TLS.
            None => broken(address, &error).with_hint("during the TLS handshake; does the listener use TLS?"),
            Some(rustls::Error::AlertReceived(_)) => broken(address, &error),
            Some(cause) => refusal(address, cause.to_string()),
        }),
    }
}

/// Explains why a stream failed. With TLS 1.3, the refusal of a client certificate arrives after the handshake.
pub(crate) fn broken(address: &str, error: &io::Error) -> KafkaError {
    match cause(error) {
        Some(rustls::Error::AlertReceived(
            alert @ (AlertDescription::BadCertificate
            | AlertDescription::CertificateRequired
            | AlertDescription::CertificateUnknown
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateRevoked
            | AlertDescription::UnsupportedCertificate
            | AlertDescription::UnknownCA
            | AlertDescription::AccessDenied),
        )) => refusal(address, format!("it requires a client certificate that it trusts ({alert:?})")),
        Some(rustls::Error::AlertReceived(
            alert @ (AlertDescription::HandshakeFailure
            | AlertDescription::ProtocolVersion
            | AlertDescription::InsufficientSecurity),
        )) => refusal(address, format!("it rejected the handshake ({alert:?})")),
        _ if error.kind() == io::ErrorKind::UnexpectedEof => {
            KafkaError::Unreachable { address: address.to_owned(), reason: "it closed the connection".to_owned() }
        }
        _ => KafkaError::Unreachable { address: address.to_owned(), reason: error.to_string() },
    }
}

fn cause(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

fn refusal(address: &str, reason: String) -> KafkaError {
    KafkaError::Tls { address: address.to_owned(), reason }
}
