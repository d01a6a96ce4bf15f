//! Sends requests in native tests. It speaks HTTP/1.0, whose responses end with the connection.

use std::io::Read;

use super::message::{Request, Response};
use crate::error::{Error, Result};
use crate::net::Connection;

/// Sends a request, and waits for the whole response.
pub fn send(request: &Request) -> Result<Response> {
    let (scheme, authority, path) = request.parts()?;
    let (host, port) = authority.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')).unwrap_or((authority, "80"));
    if scheme == "https" {
        return Err(Error::msg("the test harness has no TLS: test with http://, or on a cluster"));
    }
    let length = request.body.len();
    let head = format!("{} {path} HTTP/1.0\r\nhost: {authority}\r\ncontent-length: {length}\r\n", request.method);
    let headers = request.headers.iter().flat_map(|(name, value)| [name.as_bytes(), b": ", value, b"\r\n"].concat());
    let mut connection = Connection::open(host, port.parse()?)?;
    connection.send(&[head.as_bytes(), &headers.collect::<Vec<u8>>(), b"\r\n", &request.body].concat())?;
    let mut bytes = Vec::new();
    connection.read_to_end(&mut bytes)?;
    parse(&bytes).ok_or_else(|| Error::msg(format_args!("the response of {authority} is not HTTP")))
}

fn parse(bytes: &[u8]) -> Option<Response> {
    let end = bytes.windows(4).position(|window| window == b"\r\n\r\n")?;
    let head = String::from_utf8_lossy(&bytes[..end]);
    let status = head.split_whitespace().nth(1)?.parse().ok()?;
    let headers = head.lines().skip(1).filter_map(|line| line.split_once(':'));
    let headers = headers.map(|(name, value)| (name.to_ascii_lowercase(), value.trim().into())).collect();
    Some(Response { status, headers, body: bytes[end + 4..].to_vec() })
}
