//! Sends guests' requests to the origins that are granted to them, within limits.
//!
//! Invariants:
//! - Every request is checked. The host follows no redirects, so a redirect cannot bypass the check.
//! - A name is resolved once, and the connection uses only the checked addresses. Addresses of loopback or a private
//!   network are excluded unless the grant allows them.
//! - No request goes through a proxy, which would resolve the name again.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use http_body_util::{BodyExt, Limited};
use millrace_http::{Proxies, SetupError, Tls};
use millrace_types::Grants;
use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use wasmtime_wasi_http::{Error, RequestOptions, WasiBody, WasiHttpHooks};

/// Time limit for a request and its answer, unless the guest sets a shorter one.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum sizes of a request and of an answer, in bytes.
const REQUEST_BYTES_MAX: usize = 16 * 1024 * 1024;
const RESPONSE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Sends the requests of an instance.
#[derive(Debug, Default)]
pub(crate) struct Outgoing {
    grants: Arc<Grants>,
}

impl Outgoing {
    pub(crate) fn new(grants: Arc<Grants>) -> Self {
        Self { grants }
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
        let grants = Arc::clone(&self.grants);
        Box::new(async move {
            // Uses the HTTP client's own URL parser. Another parser might find a different host in the same URL.
            let url = Url::parse(&request.uri().to_string()).map_err(|_| Error::HttpRequestUriInvalid)?;
            let client = judge(&url, &grants)?;
            let timeout = options.and_then(|options| options.first_byte_timeout).unwrap_or(REQUEST_TIMEOUT);
            let answer = send(client, url, request, timeout.min(REQUEST_TIMEOUT)).await?;
            let done: Box<dyn Future<Output = Result<(), Error>> + Send> = Box::new(async { Ok(()) });
            Ok((answer, done))
        })
    }
}

/// Returns the client that may send a request to this URL, if a grant allows it.
fn judge(url: &Url, grants: &Grants) -> Result<&'static reqwest::Client, Error> {
    let host = url.host_str().ok_or(Error::HttpRequestUriInvalid)?;
    let port = url.port_or_known_default().ok_or(Error::HttpRequestUriInvalid)?;
    let grant = grants.http(url.scheme() == "https", host, port).ok_or(Error::HttpRequestDenied)?;
    let clients = CLIENTS.as_ref().map_err(|reason| Error::InternalError(Some(reason.clone())))?;
    Ok(if grant.is_private { &clients.anywhere } else { &clients.public })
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
    let mut request = client.request(parts.method, url).headers(parts.headers).timeout(timeout);
    if !body.is_empty() {
        request = request.body(body);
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

/// A resolver that returns only public addresses.
struct PublicNames;

#[derive(Debug, thiserror::Error)]
#[error("the name has no public address")]
struct NoPublicAddress;

impl Resolve for PublicNames {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let found = tokio::net::lookup_host((name.as_str(), 0)).await?;
            let public: Vec<SocketAddr> = found.filter(|address| is_public(address.ip())).collect();
            if public.is_empty() {
                return Err(NoPublicAddress.into());
            }
            Ok(Box::new(public.into_iter()) as Addrs)
        })
    }
}

/// Returns whether an address is public. The standard library offers this only on nightly.
fn is_public(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => {
            let [first, second, third, _] = address.octets();
            let is_special = address.is_unspecified()
                || address.is_loopback()
                || address.is_private()
                || address.is_link_local()
                || address.is_multicast()
                || address.is_broadcast()
                || address.is_documentation();
            // "This network", carrier-grade NAT, protocol assignments, benchmarks, and reserved addresses.
            let is_reserved = first == 0
                || (first == 100 && second & 0xc0 == 64)
                || (first, second, third) == (192, 0, 0)
                || (first == 198 && second & 0xfe == 18)
                || first >= 240;
            !is_special && !is_reserved
        }
        IpAddr::V6(address) => is_public_v6(address),
    }
}

/// Returns whether an IPv6 address is global unicast, and neither for documentation nor for a tunnel.
fn is_public_v6(address: Ipv6Addr) -> bool {
    let [first, second, ..] = address.segments();
    let is_global = first & 0xe000 == 0x2000;
    let is_documentation = (first, second) == (0x2001, 0x0db8);
    // Teredo and 6to4 addresses embed an IPv4 address.
    let is_tunnel = (first, second) == (0x2001, 0) || first == 0x2002;
    is_global && !is_documentation && !is_tunnel
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn only_addresses_of_the_internet_are_public() {
        let public = ["1.1.1.1", "8.8.8.8", "2606:4700:4700::1111", "::ffff:1.1.1.1"];
        assert!(public.iter().all(|text| is_public(text.parse().unwrap())));
        let others = [
            "0.0.0.0",
            "127.0.0.1",
            "10.1.2.3",
            "172.16.0.1",
            "192.168.1.1",
            "169.254.169.254",
            "100.64.0.1",
            "192.0.0.170",
            "198.18.0.1",
            "224.0.0.1",
            "255.255.255.255",
            "::",
            "::1",
            "fe80::1",
            "fd00::1",
            "::ffff:127.0.0.1",
            "64:ff9b::7f00:1",
            "2002:7f00:1::",
        ];
        for text in others {
            assert!(!is_public(text.parse().unwrap()), "{text}");
        }
    }

    #[test]
    fn requests_go_where_they_may() {
        let origins = ["https://a.example", "http://2130706433", "http://0x7f.1"];
        let http = origins.iter().map(|origin| origin.parse().unwrap()).collect();
        let grants = Grants { http, ..Grants::default() };
        let judged = |url: &str| judge(&Url::parse(url).unwrap(), &grants).map(drop);
        judged("https://A.example/path?x").unwrap();
        let others = ["http://a.example/", "https://a.example:444/", "https://b.example/", "https://127.0.0.1/"];
        // The HTTP client treats numeric hosts as addresses, not as names.
        for denied in others.into_iter().chain(["http://2130706433/", "http://0x7f.1/"]) {
            assert!(matches!(judged(denied), Err(Error::HttpRequestDenied)), "{denied}");
        }
    }
}
