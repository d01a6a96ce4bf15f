//! A connection to a broker, which handles one request at a time.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    ApiVersionsRequest, RequestHeader, ResponseHeader, SaslAuthenticateRequest, SaslHandshakeRequest,
};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, StrBytes};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::calls::Call;
use crate::error::{KafkaError, check};
use crate::frame::Frame;
use crate::sasl::Exchange;
use crate::settings::{Sasl, Settings};

/// Maximum length of a response, in bytes. A fetch asks for much less, but a single record batch may exceed the
/// requested size.
const RESPONSE_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Maximum total size of the response buffers that a connection keeps for reuse, in bytes. Two full fetches with their
/// headers fit, so that one can be read while the next arrives.
const SPARES_BYTES_MAX: usize = 34 * 1024 * 1024;

/// Responses of at least this length reuse buffers, because the kernel would have to zero new memory. A shorter
/// response means that the reader has caught up, so the connection frees the buffers. The size of a response buffer is
/// a multiple of this length.
const SPARE_BYTES: usize = 256 * 1024;

/// Time limit for opening a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The version of `ApiVersions` that Kafka has supported since 2.4.
const API_VERSIONS: i16 = 3;

trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// An open, authenticated connection.
pub(crate) struct Connection {
    address: String,
    stream: Box<dyn Duplex>,
    client_id: StrBytes,
    timeout: Duration,
    /// The versions of each request that the broker supports.
    versions: Vec<(i16, i16, i16)>,
    next_correlation: i32,
    /// Whether a request was sent but its response was not read, because the caller was cancelled. The connection is
    /// then unusable.
    is_busy: bool,
    /// Buffers of earlier responses. A buffer can be reused after all records in it are dropped.
    spares: VecDeque<Spare>,
}

/// The unused rest of a response buffer.
struct Spare {
    buffer: BytesMut,
    /// Size of the whole buffer, including the part that records still use.
    bytes: usize,
}

impl Connection {
    pub(crate) async fn open(
        address: &str,
        settings: &Settings,
        tls: Option<&Arc<ClientConfig>>,
    ) -> Result<Self, KafkaError> {
        let opening = Self::open_slowly(address, settings, tls);
        tokio::time::timeout(CONNECT_TIMEOUT, opening)
            .await
            .unwrap_or_else(|_| Err(unreachable(address, &"it does not answer")))
    }

    async fn open_slowly(
        address: &str,
        settings: &Settings,
        tls: Option<&Arc<ClientConfig>>,
    ) -> Result<Self, KafkaError> {
        let tcp = TcpStream::connect(address).await.map_err(|error| unreachable(address, &error))?;
        tcp.set_nodelay(true).map_err(|error| unreachable(address, &error))?;
        let stream: Box<dyn Duplex> = match tls {
            None => Box::new(tcp),
            Some(config) => {
                let failed = |reason: String| KafkaError::Tls { address: address.to_owned(), reason };
                let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
                let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
                let name = ServerName::try_from(host).map_err(|error| failed(error.to_string()))?;
                let secured = TlsConnector::from(Arc::clone(config)).connect(name, tcp).await;
                Box::new(secured.map_err(|error| failed(error.to_string()))?)
            }
        };
        let mut connection = Self {
            address: address.to_owned(),
            stream,
            client_id: StrBytes::from_string(settings.client_id.clone()),
            timeout: settings.request_timeout,
            versions: Vec::new(),
            next_correlation: 0,
            is_busy: false,
            spares: VecDeque::new(),
        };
        connection.learn_versions().await?;
        if let Some(sasl) = &settings.sasl {
            connection.authenticate(sasl).await?;
        }
        Ok(connection)
    }

    pub(crate) fn is_usable(&self) -> bool {
        !self.is_busy
    }

    /// Sends a request and waits for the response. `patience` is how long the broker may hold the request.
    pub(crate) async fn call<C: Call>(&mut self, request: &C, patience: Duration) -> Result<C::Response, KafkaError> {
        let version = self.version_of::<C>()?.min(request.newest_version());
        self.exchange(request, version, patience).await
    }

    fn version_of<C: Call>(&self) -> Result<i16, KafkaError> {
        let found = self.versions.iter().find(|(key, _, _)| *key == C::KEY as i16);
        let (oldest, newest) = found.map_or((0, -1), |(_, oldest, newest)| (*oldest, *newest));
        let version = newest.min(C::VERSIONS.1);
        if version < oldest.max(C::VERSIONS.0) {
            let what = format!("{:?} in a version from {} to {}", C::KEY, C::VERSIONS.0, C::VERSIONS.1);
            return Err(KafkaError::Unsupported { address: self.address.clone(), what });
        }
        Ok(version)
    }

    async fn learn_versions(&mut self) -> Result<(), KafkaError> {
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str("millrace"))
            .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
        let answer = self.exchange(&request, API_VERSIONS, Duration::ZERO).await.map_err(|error| {
            // A TLS listener closes connections that do not use TLS.
            match error {
                KafkaError::Unreachable { address, reason } => KafkaError::Unreachable {
                    address,
                    reason: format!("{reason} (is it a TLS listener, or not a Kafka port?)"),
                },
                other => other,
            }
        })?;
        if answer.error_code == ResponseError::UnsupportedVersion.code() {
            let what = "the protocol of Kafka 2.4 or later".to_owned();
            return Err(KafkaError::Unsupported { address: self.address.clone(), what });
        }
        check(|| "list its API versions".to_owned(), answer.error_code)?;
        self.versions = answer.api_keys.iter().map(|api| (api.api_key, api.min_version, api.max_version)).collect();
        Ok(())
    }

    async fn authenticate(&mut self, sasl: &Sasl) -> Result<(), KafkaError> {
        let mechanism = sasl.mechanism();
        let address = self.address.clone();
        let refused = |reason: String| KafkaError::Authentication { address: address.clone(), reason };
        let handshake = SaslHandshakeRequest::default().with_mechanism(StrBytes::from_static_str(mechanism));
        let answer = self.call(&handshake, Duration::ZERO).await?;
        if answer.error_code != 0 {
            let known: Vec<&str> = answer.mechanisms.iter().map(|name| &**name).collect();
            return Err(refused(format!("it does not support {mechanism}, only {}", known.join(", "))));
        }
        let mut exchange = Exchange::begin(sasl).map_err(&refused)?;
        let mut message = Some(exchange.first());
        while let Some(bytes) = message {
            let request = SaslAuthenticateRequest::default().with_auth_bytes(Bytes::from(bytes));
            let answer = self.call(&request, Duration::ZERO).await?;
            if let Some(code) = ResponseError::try_from_code(answer.error_code) {
                let said = answer.error_message.map_or_else(|| code.to_string(), |text| text.to_string());
                return Err(refused(said));
            }
            message = exchange.next(&answer.auth_bytes).map_err(&refused)?;
        }
        Ok(())
    }

    async fn exchange<C: Call>(
        &mut self,
        request: &C,
        version: i16,
        patience: Duration,
    ) -> Result<C::Response, KafkaError> {
        self.next_correlation = self.next_correlation.wrapping_add(1);
        let correlation = self.next_correlation;
        let frame = self.encode(request, version, correlation)?;
        self.is_busy = true;
        let limit = self.timeout + patience;
        let answered = tokio::time::timeout(limit, transfer(&mut self.stream, &frame, &mut self.spares)).await;
        let answered = answered.unwrap_or_else(|_| Err(io::Error::new(io::ErrorKind::TimedOut, "it does not answer")));
        let mut answer = answered.map_err(|error| unreachable(&self.address, &error))?;
        let header_version = C::Response::header_version(version);
        let header = ResponseHeader::decode(&mut answer, header_version).map_err(|error| malformed(&error))?;
        if header.correlation_id != correlation {
            return Err(KafkaError::Malformed("it is the response to another request".to_owned()));
        }
        let answer = C::Response::decode(&mut answer, version).map_err(|error| malformed(&error))?;
        self.is_busy = false;
        Ok(answer)
    }

    fn encode<C: Call>(&self, request: &C, version: i16, correlation: i32) -> Result<Frame, KafkaError> {
        let header = RequestHeader::default()
            .with_request_api_key(C::KEY as i16)
            .with_request_api_version(version)
            .with_correlation_id(correlation)
            .with_client_id(Some(self.client_id.clone()));
        let mut frame = Frame::default();
        header.encode(frame.tail(), C::header_version(version)).map_err(|error| malformed(&error))?;
        request.put(&mut frame, version)?;
        Ok(frame)
    }
}

async fn transfer(stream: &mut Box<dyn Duplex>, frame: &Frame, spares: &mut VecDeque<Spare>) -> io::Result<Bytes> {
    frame.write_to(stream).await?;
    let length = stream.read_u32().await? as usize;
    if length > RESPONSE_BYTES_MAX {
        let reason = format!("it declares a response of {length} bytes, but the limit is {RESPONSE_BYTES_MAX}");
        return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
    }
    let Spare { buffer: mut answer, bytes } = room_for(length, spares);
    while answer.len() < length {
        let missing = length - answer.len();
        if (&mut *stream).take(missing as u64).read_buf(&mut answer).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    let whole = answer.split();
    if length >= SPARE_BYTES {
        spares.push_back(Spare { buffer: answer, bytes });
        while spares.iter().map(|spare| spare.bytes).sum::<usize>() > SPARES_BYTES_MAX {
            spares.pop_front();
        }
    }
    Ok(whole.freeze())
}

fn room_for(length: usize, spares: &mut VecDeque<Spare>) -> Spare {
    let new = |bytes| Spare { buffer: BytesMut::with_capacity(bytes), bytes };
    if length < SPARE_BYTES {
        spares.clear();
        return new(length);
    }
    let free = spares.iter_mut().position(|spare| spare.buffer.try_reclaim(length));
    free.and_then(|at| spares.remove(at)).unwrap_or_else(|| new(length.next_multiple_of(SPARE_BYTES)))
}

fn unreachable(address: &str, reason: &dyn std::fmt::Display) -> KafkaError {
    KafkaError::Unreachable { address: address.to_owned(), reason: reason.to_string() }
}

fn malformed(reason: &dyn std::fmt::Display) -> KafkaError {
    KafkaError::Malformed(reason.to_string())
}
