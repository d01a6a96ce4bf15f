//! Sends HTTP requests for languages whose runtimes have no `wasi:http`: at once, or in steps that a timer can interrupt.
//!
//! Invariant: at most one request is in flight between two steps.

use std::cell::RefCell;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use millrace::{Error, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use url::{Position, Url};
use wasip2::clocks::monotonic_clock;
use wasip2::http::outgoing_handler;
use wasip2::http::types::{
    ErrorCode, Fields, FutureIncomingResponse, HeaderError, IncomingBody, Method, OutgoingBody, OutgoingRequest,
    RequestOptions, Scheme,
};
use wasip2::io::poll::{Pollable, poll};
use wasip2::io::streams::{InputStream, StreamError};

/// The most that `blocking-write-and-flush` takes.
const WRITE_BYTES: usize = 4096;
const READ_BYTES: u64 = 64 * 1024;
const NS_PER_MS: u64 = 1_000_000;

/// A request. Bodies are base64, and headers are Latin-1.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Request {
    method: String,
    url: String,
    headers: Vec<(String, String)>,
    body: String,
    timeout_ms: Option<u64>,
}

/// A step of the request in flight.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Step {
    /// Sends a request, and cancels the one before it.
    Start(Request),
    /// Waits for the next part of the response, but for at most these milliseconds. Returns `{status, headers}` first, then
    /// `{body}` for each piece of the body, and then `{isComplete: true}`. Returns `null` if the time is over first.
    Wait(Option<u64>),
    /// Drops the request and the rest of its response.
    Cancel(()),
}

thread_local! {
    static IN_FLIGHT: RefCell<Option<Exchange>> = const { RefCell::new(None) };
}

/// Sends a request, and returns the `status`, `headers` and `body` of its response.
pub fn send(request: Request) -> Result<Value> {
    let mut exchange = Exchange::start(request)?;
    let mut response = Value::Null;
    let mut body = Vec::new();
    loop {
        match exchange.next(None)? {
            Some(Part::Head(head)) => response = head,
            Some(Part::Body(bytes)) => body.extend(bytes),
            Some(Part::End) => break,
            None => {}
        }
    }

    response["body"] = BASE64.encode(body).into();
    Ok(response)
}

pub fn advance(step: Step) -> Result<Value> {
    // Unless it is put back, the exchange is dropped, which makes the host end it.
    let in_flight = IN_FLIGHT.take();
    match step {
        Step::Start(request) => {
            drop(in_flight);
            IN_FLIGHT.set(Some(Exchange::start(request)?));
            Ok(Value::Null)
        }
        Step::Wait(timeout_ms) => {
            let mut exchange = in_flight.ok_or_else(|| Error::msg("no request is in flight"))?;
            let alarm = timeout_ms.map(|ms| monotonic_clock::subscribe_duration(ms.saturating_mul(NS_PER_MS)));
            let answer = match exchange.next(alarm.as_ref())? {
                Some(Part::Head(head)) => head,
                Some(Part::Body(bytes)) => json!({ "body": BASE64.encode(bytes) }),
                Some(Part::End) => return Ok(json!({ "isComplete": true })),
                None => Value::Null,
            };
            IN_FLIGHT.set(Some(exchange));
            Ok(answer)
        }
        Step::Cancel(()) => Ok(Value::Null),
    }
}

/// A request that has been sent, and whose response is not complete.
struct Exchange {
    origin: String,
    response: FutureIncomingResponse,
    /// Present once the head has come. The stream must be dropped before its body.
    body: Option<(InputStream, IncomingBody)>,
}

enum Part {
    Head(Value),
    Body(Vec<u8>),
    End,
}

impl Exchange {
    fn start(request: Request) -> Result<Self> {
        let Request { method, url, headers, body, timeout_ms } = request;
        let body = BASE64.decode(body).map_err(Error::msg)?;
        let url = Url::parse(&url)?;
        let scheme = match url.scheme() {
            "http" => Scheme::Http,
            "https" => Scheme::Https,
            _ => return Err(Error::msg("the URL of a request must begin with http:// or https://")),
        };

        // Errors show only the origin, since the rest of a URL may be secret.
        let origin = url.origin().ascii_serialization();
        let invalid = |()| Error::msg(format_args!("{method} {origin} is not a valid request"));
        let outgoing = OutgoingRequest::new(fields(&headers)?);
        outgoing.set_method(&Method::Other(method.clone())).map_err(invalid)?;
        outgoing.set_scheme(Some(&scheme)).map_err(invalid)?;
        outgoing.set_authority(Some(&url[Position::BeforeHost..Position::AfterPort])).map_err(invalid)?;
        outgoing.set_path_with_query(Some(&url[Position::BeforePath..Position::AfterQuery])).map_err(invalid)?;
        let options = RequestOptions::new();
        options.set_first_byte_timeout(timeout_ms.map(|ms| ms.saturating_mul(NS_PER_MS))).map_err(invalid)?;

        let outgoing_body = outgoing.body().map_err(invalid)?;
        let response = outgoing_handler::handle(outgoing, Some(options)).map_err(|code| failure(&origin, &code))?;

        // The host takes the whole body before it connects, so this does not wait for the network. If the host has refused
        // the request, the response says why.
        let stream = outgoing_body.write().map_err(invalid)?;
        let _ = body.chunks(WRITE_BYTES).try_for_each(|bytes| stream.blocking_write_and_flush(bytes));
        drop(stream);
        let _ = OutgoingBody::finish(outgoing_body, None);
        Ok(Self { origin, response, body: None })
    }

    /// Waits for the next part of the response. Returns nothing if the alarm rings first.
    fn next(&mut self, alarm: Option<&Pollable>) -> Result<Option<Part>> {
        let Some((stream, _)) = &self.body else {
            let has_come = is_ready_before(&self.response.subscribe(), alarm);
            return if has_come { self.read_head().map(Some) } else { Ok(None) };
        };

        while is_ready_before(&stream.subscribe(), alarm) {
            match stream.read(READ_BYTES) {
                Ok(bytes) if bytes.is_empty() => {}
                Ok(bytes) => return Ok(Some(Part::Body(bytes))),
                Err(StreamError::Closed) => return Ok(Some(Part::End)),
                Err(StreamError::LastOperationFailed(error)) => {
                    // The host's backtrace may follow.
                    return Err(Error::msg(error.to_debug_string().lines().next().unwrap_or_default()));
                }
            }
        }
        Ok(None)
    }

    fn read_head(&mut self) -> Result<Part> {
        let taken = |()| Error::msg("the response was read twice");
        let outcome = self.response.get().unwrap_or(Err(())).map_err(taken)?;
        let response = outcome.map_err(|code| failure(&self.origin, &code))?;
        let body = response.consume().map_err(taken)?;
        self.body = Some((body.stream().map_err(taken)?, body));

        let latin1 = |bytes: Vec<u8>| bytes.into_iter().map(char::from).collect::<String>();
        let entries = response.headers().entries();
        let headers: Vec<_> = entries.into_iter().map(|(name, value)| (name, latin1(value))).collect();
        Ok(Part::Head(json!({ "status": response.status(), "headers": headers })))
    }
}

fn is_ready_before(awaited: &Pollable, alarm: Option<&Pollable>) -> bool {
    let Some(alarm) = alarm else {
        awaited.block();
        return true;
    };
    poll(&[awaited, alarm]).contains(&0)
}

fn fields(headers: &[(String, String)]) -> Result<Fields> {
    let fields = Fields::new();
    for (name, value) in headers {
        let invalid = || Error::msg(format_args!("the header \"{name}\" is not valid"));
        let latin1: Option<Vec<u8>> = value.chars().map(|character| u8::try_from(character).ok()).collect();
        match fields.append(name, &latin1.ok_or_else(invalid)?) {
            // The host sets `Host`, `Connection` and the like itself.
            Ok(()) | Err(HeaderError::Forbidden) => {}
            Err(_) => return Err(invalid()),
        }
    }
    Ok(fields)
}

/// The runtimes choose the type of their exception by these texts.
fn failure(origin: &str, code: &ErrorCode) -> Error {
    match code {
        ErrorCode::HttpRequestDenied | ErrorCode::DestinationIpProhibited => Error::msg(format_args!(
            "the job may not send requests to {origin}. An administrator has to grant access before the job starts, \
             and a millrace.toml, if there is one, has to list the host under `[capabilities] http`. Tests, and code \
             that runs while the application loads, can never send requests"
        )),
        ErrorCode::ConnectionReadTimeout | ErrorCode::ConnectionWriteTimeout => {
            Error::msg(format_args!("the request to {origin} timed out"))
        }
        code => Error::msg(format_args!("the request to {origin} failed: {code:?}")),
    }
}
