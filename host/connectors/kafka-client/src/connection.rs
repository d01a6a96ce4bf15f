//! A connection to a broker, which handles one request at a time.
//!
//! A broker may limit the lifetime of a SASL session (KIP-368). A connection is retired before its session ends, and its
//! successor authenticates with the current credentials. No request is in flight at that moment, so none is lost.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    ApiKey, ApiVersionsRequest, ApiVersionsResponse, RequestHeader, ResponseHeader, SaslAuthenticateRequest,
    SaslHandshakeRequest,
};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, StrBytes};
use tokio::io::AsyncReadExt;
use tokio::time::Instant;

use crate::calls::{Call, first_release};
use crate::credentials::{Login, Sasl};
use crate::error::{KafkaError, broker_words, check};
use crate::frame::Frame;
use crate::sasl::Exchange;
use crate::settings::Settings;
use crate::stream::{self, Duplex, broken};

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

/// The part of a session's lifetime after which its connection is retired. The rest is time for a request to arrive.
const SESSION_SHARE: f64 = 0.85;

/// How long an unused connection is kept. Load balancers of clouds drop one without notice after about four minutes.
const IDLE_MAX: Duration = Duration::from_secs(180);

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
    used_at: Instant,
    /// When to stop sending requests, if the broker limits the session.
    retires_at: Option<Instant>,
    /// A likely cause if the broker closes the connection instead of answering the next request.
    hint: Option<&'static str>,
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
    pub(crate) async fn open(address: &str, settings: &Settings) -> Result<Self, KafkaError> {
        settings.guard.as_ref().map_or(Ok(()), |guard| guard.check(address))?;
        let login = match &settings.credentials {
            Some(credentials) => credentials.current().await?,
            None => Login::default(),
        };
        let opened = tokio::time::timeout(CONNECT_TIMEOUT, Self::log_in(address, settings, login)).await;
        let opened = opened.unwrap_or_else(|_| Err(broken(address, &silence())));
        if let (Err(KafkaError::Authentication { .. }), Some(credentials)) = (&opened, &settings.credentials) {
            credentials.refused().await;
        }
        opened
    }

    async fn log_in(address: &str, settings: &Settings, login: Login) -> Result<Self, KafkaError> {
        let hint = match login.tls {
            Some(_) => "does it require a client certificate, or is it not a Kafka port?",
            None => "is it a TLS listener, or not a Kafka port?",
        };
        let mut connection = Self {
            address: address.to_owned(),
            stream: stream::open(address, login.tls).await?,
            client_id: StrBytes::from_string(settings.client_id.clone()),
            timeout: settings.request_timeout,
            versions: Vec::new(),
            next_correlation: 0,
            is_busy: false,
            used_at: Instant::now(),
            retires_at: None,
            hint: Some(hint),
            spares: VecDeque::new(),
        };
        connection.learn_versions().await?;
        match &login.sasl {
            Some(sasl) => connection.authenticate(sasl).await?,
            None => connection.hint = Some("does the listener require SASL?"),
        }
        Ok(connection)
    }

    /// Returns whether the connection can take another request.
    pub(crate) fn is_usable(&self) -> bool {
        let now = Instant::now();
        !self.is_busy && now - self.used_at < IDLE_MAX && self.retires_at.is_none_or(|end| now < end)
    }

    /// Sends a request and waits for the response. `patience` is how long the broker may hold the request.
    pub(crate) async fn call<C: Call>(&mut self, request: &C, patience: Duration) -> Result<C::Response, KafkaError> {
        let version = self.version_of::<C>()?.min(request.newest_version());
        let mut answer = self.exchange(request, version, patience).await?;
        C::Response::decode(&mut answer, version).map_err(|error| malformed(&error))
    }

    fn version_of<C: Call>(&self) -> Result<i16, KafkaError> {
        let found = self.versions.iter().find(|(key, _, _)| *key == C::KEY as i16);
        let (oldest, newest) = found.map_or((0, -1), |(_, oldest, newest)| (*oldest, *newest));
        let version = newest.min(C::VERSIONS.1);
        if version >= oldest.max(C::VERSIONS.0) {
            return Ok(version);
        }
        let what = match oldest > C::VERSIONS.1 {
            true => format!("{:?} in version {} or older: the broker is too new", C::KEY, C::VERSIONS.1),
            false => format!("{:?}, which needs Kafka {} or later", C::KEY, first_release(C::KEY)),
        };
        Err(KafkaError::Unsupported { address: self.address.clone(), what })
    }

    async fn learn_versions(&mut self) -> Result<(), KafkaError> {
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str("millrace"))
            .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
        let mut answer = self.exchange(&request, API_VERSIONS, Duration::ZERO).await?;
        // An older broker refuses in the layout of version 0. Only the error code is in the same place.
        if answer.starts_with(&ResponseError::UnsupportedVersion.code().to_be_bytes()) {
            let what = format!("this client, which needs Kafka {} or later", first_release(ApiKey::ApiVersions));
            return Err(KafkaError::Unsupported { address: self.address.clone(), what });
        }
        let answer = ApiVersionsResponse::decode(&mut answer, API_VERSIONS).map_err(|error| malformed(&error))?;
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
        if answer.error_code == ResponseError::IllegalSaslState.code() {
            return Err(refused("its listener does not use SASL".to_owned()));
        }
        if answer.error_code != 0 {
            let known: Vec<&str> = answer.mechanisms.iter().map(|name| &**name).collect();
            return Err(refused(format!("it does not support {mechanism}, only {}", known.join(", "))));
        }
        let mut exchange = Exchange::begin(sasl).map_err(&refused)?;
        let mut message = Some(exchange.first());
        // A broker explains the refusal of a token in the response before the one with the error.
        let mut explanation = String::new();
        while let Some(bytes) = message {
            let request = SaslAuthenticateRequest::default().with_auth_bytes(Bytes::from(bytes));
            let sent_at = Instant::now();
            let answer = self.call(&request, Duration::ZERO).await?;
            if let Some(code) = ResponseError::try_from_code(answer.error_code) {
                let messages = [answer.error_message.as_deref().unwrap_or_default(), explanation.as_str()];
                let error = refused(broker_words(messages).unwrap_or_else(|| code.to_string()));
                return Err(if code.is_retriable() { KafkaError::ForNow(Box::new(error)) } else { error });
            }
            if let Sasl::OauthBearer { .. } = sasl {
                explanation = String::from_utf8_lossy(&answer.auth_bytes).into_owned();
            }
            let lifetime = u64::try_from(answer.session_lifetime_ms).ok().filter(|ms| *ms > 0);
            self.retires_at =
                lifetime.and_then(|ms| sent_at.checked_add(Duration::from_millis(ms).mul_f64(SESSION_SHARE)));
            message = exchange.next(&answer.auth_bytes).map_err(&refused)?;
        }
        Ok(())
    }

    /// Sends a request, and returns the response after its header.
    async fn exchange<C: Call>(&mut self, request: &C, version: i16, patience: Duration) -> Result<Bytes, KafkaError> {
        self.next_correlation = self.next_correlation.wrapping_add(1);
        let correlation = self.next_correlation;
        let frame = self.encode(request, version, correlation)?;
        self.is_busy = true;
        let hint = self.hint.take();
        let limit = self.timeout + patience;
        let answered = tokio::time::timeout(limit, transfer(&mut self.stream, &frame, &mut self.spares)).await;
        let mut answer = answered.unwrap_or_else(|_| Err(silence())).map_err(|error| match hint {
            Some(hint) => broken(&self.address, &error).with_hint(hint),
            None => broken(&self.address, &error),
        })?;
        let header_version = C::Response::header_version(version);
        let header = ResponseHeader::decode(&mut answer, header_version).map_err(|error| malformed(&error))?;
        if header.correlation_id != correlation {
            return Err(KafkaError::Malformed("its correlation id does not match the request".to_owned()));
        }
        self.is_busy = false;
        self.used_at = Instant::now();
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

fn silence() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "it did not respond")
}

fn malformed(reason: &dyn std::fmt::Display) -> KafkaError {
    KafkaError::Malformed(reason.to_string())
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::*;

    /// Opens a connection to a server that answers the first request with this body.
    async fn greeted_with(body: &'static [u8]) -> Result<Connection, KafkaError> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = vec![0; stream.read_u32().await.unwrap() as usize];
            stream.read_exact(&mut request).await.unwrap();
            let length = (4 + body.len() as u32).to_be_bytes();
            stream.write_all(&[&length[..], &request[4..8], body].concat()).await.unwrap();
        });
        Connection::open(&address, &Settings::new(Vec::new())).await
    }

    #[tokio::test]
    async fn an_old_broker_is_refused_with_the_release_that_is_needed() {
        // UNSUPPORTED_VERSION and an empty list, in version 0.
        let error = greeted_with(&[0, 35, 0, 0, 0, 0]).await.err().unwrap();
        assert!(error.to_string().contains("needs Kafka 2.4 or later") && !error.is_transient(), "{error}");

        // Only Metadata, in versions 0 to 9.
        let mut connection = greeted_with(&[0, 0, 2, 0, 3, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0]).await.unwrap();
        let request = kafka_protocol::messages::ListTransactionsRequest::default();
        let error = connection.call(&request, Duration::ZERO).await.unwrap_err();
        assert!(error.to_string().contains("ListTransactions, which needs Kafka 3.0 or later"), "{error}");
    }
}
