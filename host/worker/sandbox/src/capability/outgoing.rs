//! Sends guests' requests to the origins that are granted to them, within limits.
//!
//! Invariants:
//! - Every request is checked. The host follows no redirects, so a redirect cannot bypass the check.
//! - A name is resolved once, and the connection uses only the checked addresses. Addresses of loopback or a private
//!   network are excluded unless the grant allows them.
//! - No request goes through a proxy, which would resolve the name again.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::Duration;

use http_body_util::{BodyExt, Limited};
use millrace_http::{NoPublicAddress, Proxies, PublicNames, SetupError, Tls};
use millrace_types::{Grant, Grants};
use reqwest::Url;
use wasmtime_wasi_http::{Error, RequestOptions, WasiBody, WasiHttpHooks};

use crate::connector_host::{ConnectorHost, Network};
use crate::host::{LogLevel, LogSource};
use crate::log_gate::{SharedLog, WARNING_PREFIX};
use crate::meter::Meter;

/// Time limit for a request and its answer, unless the guest sets a shorter one.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(90);

/// The same for a connector, whose retries have to fit into one call.
const CONNECTOR_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// How long an operator that may send requests can be blocked. It outlasts a request, so the code can catch that timeout.
pub(crate) const BLOCKED_TIME_WITH_REQUESTS: Duration = Duration::from_secs(120);

/// Maximum sizes of a request and of an answer, in bytes.
const REQUEST_BYTES_MAX: usize = 16 * 1024 * 1024;
const RESPONSE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Maximum number of origins whose denial an instance logs.
const LOGGED_ORIGINS_MAX: usize = 16;

/// Counts an instance's requests that have failed or wait for their answer, or that a server has refused for reasons
/// other than their content.
#[derive(Clone, Default)]
struct Unserved(Arc<AtomicUsize>);

impl Unserved {
    fn add(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    fn answered(&self, status: http::StatusCode) {
        if !matches!(status.as_u16(), 401 | 403 | 407 | 408 | 429 | 500..) {
            self.0.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

/// Where an instance may send requests.
#[derive(Clone)]
pub(crate) enum Recipients {
    /// A builder runs in every instance and on the leader, so it must have no effects.
    None,
    /// Operators have the grants that their bundle requests.
    Granted(Arc<Grants>),
    OfConnector(Arc<dyn ConnectorHost>),
}

#[derive(Clone)]
pub(crate) struct RequestProgress {
    pub meter: Arc<Meter>,
    /// The task's counter of finished requests.
    pub finished: Arc<AtomicU64>,
}

/// Sends the requests of an instance.
#[derive(Clone)]
pub(crate) struct Outgoing {
    pub recipients: Recipients,
    /// Told of each request that has finished.
    pub progress: Option<RequestProgress>,
    unserved: Unserved,
    log: SharedLog,
    /// The origins whose denial is in the log already.
    denied: Arc<Mutex<BTreeSet<String>>>,
}

impl Outgoing {
    pub(crate) fn new(recipients: Recipients, log: SharedLog) -> Self {
        Self { recipients, progress: None, unserved: Unserved::default(), log, denied: Arc::default() }
    }

    pub(crate) fn has_unserved(&self) -> bool {
        matches!(self.recipients, Recipients::Granted(_)) && self.unserved.0.load(Ordering::Relaxed) > 0
    }

    /// Returns the client that may send a request to this URL, if a grant allows it.
    fn judge(&self, url: &Url) -> Result<&'static reqwest::Client, Error> {
        let host = url.host_str().ok_or(Error::HttpRequestUriInvalid)?;
        let port = url.port_or_known_default().ok_or(Error::HttpRequestUriInvalid)?;
        let may_be_private = match &self.recipients {
            Recipients::None => None,
            Recipients::Granted(grants) => {
                Grant::find(&grants.endpoints, url.scheme(), host, port).map(|it| it.is_private)
            }
            Recipients::OfConnector(rules) => rules.allows_http(url.scheme(), host, port).map(|it| it == Network::Any),
        };
        let may_be_private = may_be_private.ok_or(Error::HttpRequestDenied)?;
        let clients = CLIENTS.as_ref().map_err(|reason| Error::InternalError(Some(reason.clone())))?;
        Ok(if may_be_private { &clients.anywhere } else { &clients.public })
    }

    /// Logs the first denial for each origin. Code often catches the error, and continues with a default.
    fn log_denial(&self, url: &Url, error: &Error) {
        let origin = url.origin().ascii_serialization();
        let text = match (&self.recipients, error) {
            (Recipients::None, Error::HttpRequestDenied) => format!(
                "{WARNING_PREFIX}a request to {origin} was denied, because the application was still loading: send it \
                 inside a function"
            ),
            (Recipients::Granted(_), Error::HttpRequestDenied) => format!(
                "a request to {origin} was denied. A job needs `millrace tenant allow TENANT http={origin}` before it \
                 starts, and if it has a millrace.toml, the host under `[capabilities] http`. A test denies all requests"
            ),
            (Recipients::Granted(_), Error::DestinationIpProhibited) => format!(
                "a request to {origin} was denied, because its address is private. A job needs `millrace tenant allow \
                 TENANT http=private:{origin}` before it starts"
            ),
            _ => return,
        };

        let mut denied = self.denied.lock().unwrap_or_else(PoisonError::into_inner);
        if denied.len() < LOGGED_ORIGINS_MAX && denied.insert(origin) {
            self.log.with(|gate, now| gate.line(now, LogLevel::Warn, LogSource::Host, &text));
        }
    }

    fn log_time_limit(&self, url: &Url) {
        let text = format!(
            "a request to {} got no answer in {} s, which is the limit for direct requests. `lookup` can wait longer, and \
             sends many requests at once",
            url.origin().ascii_serialization(),
            REQUEST_TIMEOUT.as_secs()
        );
        self.log.with(|gate, now| gate.line(now, LogLevel::Warn, LogSource::Host, &text));
    }
}

/// Reports the end of a request when it is dropped.
struct InFlight(Option<RequestProgress>);

impl Drop for InFlight {
    fn drop(&mut self) {
        if let Some(progress) = &self.0 {
            progress.meter.request_finished();
            progress.finished.fetch_add(1, Ordering::Relaxed);
        }
    }
}

type Answer = (http::Response<WasiBody>, Box<dyn Future<Output = Result<(), Error>> + Send>);

impl WasiHttpHooks for Outgoing {
    fn send_request(
        &mut self,
        request: http::Request<WasiBody>,
        options: Option<RequestOptions>,
        _: Box<dyn Future<Output = Result<(), Error>> + Send>,
    ) -> Box<dyn Future<Output = Result<Answer, Error>> + Send> {
        let outgoing = self.clone();
        Box::new(async move {
            // Uses the HTTP client's own URL parser. Another parser might find a different host in the same URL.
            let url = Url::parse(&request.uri().to_string()).map_err(|_| Error::HttpRequestUriInvalid)?;
            let unserved = outgoing.unserved.clone();
            unserved.add();

            let log_denial = |error: &Error| outgoing.log_denial(&url, error);
            let note_denial = |_: &Error| outgoing.progress.iter().for_each(|progress| progress.meter.request_denied());
            let client = outgoing.judge(&url).inspect_err(log_denial).inspect_err(note_denial)?;
            let timeout_max = match outgoing.recipients {
                Recipients::OfConnector(_) => CONNECTOR_REQUEST_TIMEOUT,
                Recipients::None | Recipients::Granted(_) => REQUEST_TIMEOUT,
            };
            let timeout = options.and_then(|options| options.first_byte_timeout).unwrap_or(timeout_max);

            // A request also counts as finished if the guest cancels it, which drops this future.
            let in_flight = InFlight(outgoing.progress.clone());
            let answer = send(client, url.clone(), request, timeout.min(timeout_max)).await;
            drop(in_flight);
            if matches!(answer, Err(Error::ConnectionReadTimeout)) && timeout.min(timeout_max) == REQUEST_TIMEOUT {
                outgoing.log_time_limit(&url);
            }
            let answer = answer.inspect_err(log_denial)?;

            unserved.answered(answer.status());
            let broken_off = move |error| {
                unserved.add();
                error
            };
            let answer = answer.map(|body| body.map_err(broken_off).boxed_unsync());
            let done: Box<dyn Future<Output = Result<(), Error>> + Send> = Box::new(async { Ok(()) });
            Ok((answer, done))
        })
    }
}

async fn send(
    client: &reqwest::Client,
    url: Url,
    request: http::Request<WasiBody>,
    timeout: Duration,
) -> Result<http::Response<WasiBody>, Error> {
    let (parts, body) = request.into_parts();
    let body = tokio::time::timeout(timeout, Limited::new(body, REQUEST_BYTES_MAX).collect()).await;
    let body = body.map_err(|_| Error::ConnectionWriteTimeout)?;
    let body = body.map_err(|_| Error::HttpRequestBodySize(Some(REQUEST_BYTES_MAX as u64)))?.to_bytes();
    let usually_has_body = matches!(parts.method, http::Method::POST | http::Method::PUT | http::Method::PATCH);
    let mut request = client.request(parts.method, url).headers(parts.headers).timeout(timeout);
    if !body.is_empty() {
        request = request.body(body);
    } else if usually_has_body {
        // Some servers answer 411 without it.
        request = request.headers([(http::header::CONTENT_LENGTH, 0.into())].into_iter().collect());
    }
    let answer = request.send().await.map_err(|error| explain(&error))?;
    let limited = |body| Limited::new(body, RESPONSE_BYTES_MAX);
    let broken = |error: Box<dyn std::error::Error + Send + Sync>| match error.downcast::<reqwest::Error>() {
        Ok(error) => explain(&error),
        Err(_) => Error::HttpResponseBodySize(Some(RESPONSE_BYTES_MAX as u64)),
    };
    Ok(http::Response::<reqwest::Body>::from(answer).map(|body| limited(body).map_err(broken).boxed_unsync()))
}

fn explain(error: &reqwest::Error) -> Error {
    let mut cause: &dyn std::error::Error = error;
    while let Some(source) = cause.source() {
        if source.is::<NoPublicAddress>() {
            return Error::DestinationIpProhibited;
        }
        cause = source;
    }
    if error.is_timeout() {
        Error::ConnectionReadTimeout
    } else if error.is_connect() {
        Error::ConnectionRefused
    } else {
        Error::InternalError(Some(cause.to_string()))
    }
}

/// The HTTP clients of the process, created when the first request is sent.
struct Clients {
    public: reqwest::Client,
    anywhere: reqwest::Client,
}

static CLIENTS: LazyLock<Result<Clients, String>> = LazyLock::new(|| {
    let build = || -> Result<Clients, SetupError> {
        let client = || millrace_http::client(Tls::default(), &Proxies::none());
        Ok(Clients { public: client()?.dns_resolver(Arc::new(PublicNames)).build()?, anywhere: client()?.build()? })
    };
    build().map_err(|error| error.to_string())
});

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn granted(origins: &[&str]) -> Outgoing {
        let endpoints = origins.iter().map(|origin| origin.parse().unwrap()).collect();
        let grants = Arc::new(Grants { endpoints, ..Grants::default() });
        Outgoing::new(Recipients::Granted(grants), SharedLog::new(&millrace_types::SandboxLimits::default()))
    }

    #[test]
    fn a_denial_is_logged_once_for_each_origin_and_without_the_path() {
        let outgoing = granted(&[]);
        for url in ["https://a.example/key-1", "https://a.example/key-2", "http://user:key@b.example:81/"] {
            outgoing.log_denial(&Url::parse(url).unwrap(), &Error::HttpRequestDenied);
        }
        outgoing.log_denial(&Url::parse("https://c.example").unwrap(), &Error::ConnectionRefused);

        let lines: Vec<_> = outgoing.log.take().into_iter().map(|line| line.text).collect();
        assert!(lines.len() == 2 && !lines.concat().contains("key"), "{lines:?}");
        assert!(lines[1].contains("http=http://b.example:81`"), "{lines:?}");
    }

    #[test]
    fn requests_go_where_they_may() {
        let outgoing = granted(&["https://a.example", "http://2130706433", "http://0x7f.1"]);
        let judged = |url: &str| outgoing.judge(&Url::parse(url).unwrap()).map(drop);
        judged("https://A.example/path?x").unwrap();
        let others = ["http://a.example/", "https://a.example:444/", "https://b.example/", "https://127.0.0.1/"];
        // The HTTP client treats numeric hosts as addresses, not as names.
        for denied in others.into_iter().chain(["http://2130706433/", "http://0x7f.1/"]) {
            assert!(matches!(judged(denied), Err(Error::HttpRequestDenied)), "{denied}");
        }
    }
}
