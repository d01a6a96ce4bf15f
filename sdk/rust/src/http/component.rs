//! Sends requests by `wasi:http`.

use wasip2::http::outgoing_handler;
use wasip2::http::types::{
    ErrorCode, Fields, HeaderError, IncomingResponse, Method, OutgoingBody, OutgoingRequest, RequestOptions, Scheme,
};
use wasip2::io::streams::StreamError;

use super::message::{Request, Response};
use crate::error::{Error, Result};

/// The most that `blocking-write-and-flush` takes.
const WRITE_BYTES: usize = 4096;
const READ_BYTES: u64 = 64 * 1024;

/// Sends a request, and waits for the whole response.
pub fn send(request: &Request) -> Result<Response> {
    let (scheme, authority, path) = request.parts()?;
    let origin = format!("{scheme}://{authority}");
    let failed = |code| match code {
        ErrorCode::HttpRequestDenied | ErrorCode::DestinationIpProhibited => Error::msg(format_args!(
            "the job may not send requests to {origin}: ask the cluster's administrator to grant access, and for a \
             function list the host under `[capabilities] http` in millrace.toml (docs/write/languages.md). The \
             job's builder can never send requests"
        )),
        ErrorCode::ConnectionReadTimeout | ErrorCode::ConnectionWriteTimeout => {
            Error::msg(format_args!("the request to {origin} timed out"))
        }
        code => Error::msg(format_args!("the request to {origin} failed: {code:?}")),
    };
    let invalid = |()| Error::msg(format_args!("{} {origin} is not a valid request", request.method));
    let outgoing = OutgoingRequest::new(headers(&request.headers)?);
    outgoing.set_method(&Method::Other(request.method.clone())).map_err(invalid)?;
    outgoing.set_scheme(Some(if scheme == "https" { &Scheme::Https } else { &Scheme::Http })).map_err(invalid)?;
    outgoing.set_authority(Some(authority)).map_err(invalid)?;
    outgoing.set_path_with_query(Some(&path)).map_err(invalid)?;
    let options = RequestOptions::new();
    let timeout_ns = request.timeout.map(|timeout| u64::try_from(timeout.as_nanos()).unwrap_or(u64::MAX));
    options.set_first_byte_timeout(timeout_ns).map_err(invalid)?;

    let body = outgoing.body().map_err(invalid)?;
    let pending = outgoing_handler::handle(outgoing, Some(options)).map_err(failed)?;
    // If the host has refused the request, the response says why.
    let stream = body.write().map_err(invalid)?;
    let _ = request.body.chunks(WRITE_BYTES).try_for_each(|bytes| stream.blocking_write_and_flush(bytes));
    drop(stream);
    let _ = OutgoingBody::finish(body, None);
    pending.subscribe().block();
    read(&pending.get().unwrap_or(Err(())).map_err(invalid)?.map_err(failed)?, request.accepts_partial_body)
}

fn headers(given: &[(String, Vec<u8>)]) -> Result<Fields> {
    let headers = Fields::new();
    for (name, value) in given {
        match headers.append(name, value) {
            // The host sets `Host`, `Connection` and the like itself.
            Ok(()) | Err(HeaderError::Forbidden) => {}
            Err(_) => return Err(Error::msg(format_args!("the header \"{name}\" is not valid"))),
        }
    }
    Ok(headers)
}

fn read(response: &IncomingResponse, accepts_partial_body: bool) -> Result<Response> {
    let taken = |()| Error::msg("the response was read twice");
    let incoming = response.consume().map_err(taken)?;
    let stream = incoming.stream().map_err(taken)?;
    let mut body = Vec::new();
    loop {
        match stream.blocking_read(READ_BYTES) {
            Ok(more) => body.extend(more),
            Err(StreamError::Closed) => break,
            Err(_) if accepts_partial_body => break,
            Err(StreamError::LastOperationFailed(error)) => {
                // The host's backtrace may follow.
                return Err(Error::msg(error.to_debug_string().lines().next().unwrap_or_default()));
            }
        }
    }
    Ok(Response { status: response.status(), headers: response.headers().entries(), body })
}
