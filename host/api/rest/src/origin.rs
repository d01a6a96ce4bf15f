//! Restricts which web pages may use the API. Only this server's pages and the origins in `rest.allowed-origins` may.
//! `cors.rs` makes an exception for streams.
//!
//! A browser sends a page's requests to any server, even to a server that only this machine can reach. The headers
//! `Sec-Fetch-Site` and `Origin` identify the page, and a page cannot forge them. Only browsers send these headers.
//!
//! Invariants:
//! - Requests from pages of other origins are refused before anything processes them, whatever their method.
//! - A server that listens on loopback accepts only these host names: loopback names, its configured name, and the
//!   hosts of allowed origins. This prevents DNS rebinding, in which attackers point their own name at this machine to
//!   give their page the same origin.

use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

use axum::extract::Request;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};

use crate::error::RestError;

const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// Headers in which a browser describes the page that sent a request. They are not forwarded to the leader, since the
/// forwarding member has checked them.
pub(crate) const OF_PAGES: [HeaderName; 2] = [header::ORIGIN, SEC_FETCH_SITE];

/// Maximum number of characters of a header that an error shows.
const SHOWN_MAX: usize = 200;

/// The origin of a web page: `https://millrace.example:8443`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin {
    is_encrypted: bool,
    host: String,
    port: u16,
}

/// A text that is not an origin.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("\"{0}\" is not a valid web origin: expected https://HOST or http://HOST:PORT")]
pub struct OriginError(String);

impl FromStr for Origin {
    type Err = OriginError;

    fn from_str(text: &str) -> Result<Self, OriginError> {
        let read = || {
            let (scheme, rest) = text.split_once("://")?;
            let is_encrypted = match scheme.to_ascii_lowercase().as_str() {
                "https" => true,
                "http" => false,
                _ => return None,
            };
            let authority: Authority = rest.strip_suffix('/').unwrap_or(rest).parse().ok()?;
            let host = Some(authority.host()).filter(|host| !host.is_empty())?;
            let port = match authority.as_str().strip_prefix(host)? {
                "" => default_port(is_encrypted),
                port => port.strip_prefix(':')?.parse().ok()?,
            };
            Some(Self { is_encrypted, host: host.to_ascii_lowercase(), port })
        };
        read().ok_or_else(|| OriginError(text.chars().take(SHOWN_MAX).collect()))
    }
}

fn default_port(is_encrypted: bool) -> u16 {
    if is_encrypted { 443 } else { 80 }
}

impl Origin {
    /// Returns whether this origin has this host and port. Ignores the scheme, because only the browser knows whether
    /// it sent the request encrypted.
    fn is_at(&self, name: &Authority) -> bool {
        let port = name.port_u16().unwrap_or(default_port(self.is_encrypted));
        self.host.eq_ignore_ascii_case(name.host()) && self.port == port
    }
}

/// Checks which page sent a request.
#[derive(Debug)]
pub(crate) struct Pages {
    allowed: Vec<Origin>,
    /// The configured host name of a server on loopback. `None` for other servers, which accept any name.
    loopback_name: Option<String>,
}

impl Pages {
    /// Creates the checks for a server. `listen` is the configured `HOST:PORT`, and `address` is the bound address.
    pub(crate) fn new(allowed: Vec<Origin>, listen: &str, address: SocketAddr) -> Self {
        let name = listen.rsplit_once(':').map_or(listen, |(host, _)| host);
        Self { allowed, loopback_name: address.ip().is_loopback().then(|| name.to_owned()) }
    }

    /// Refuses a request whose host name does not belong to this server.
    pub(crate) fn check_name(&self, request: &Request) -> Result<(), RestError> {
        let Some(own) = &self.loopback_name else { return Ok(()) };
        let stated = request.headers().get_all(header::HOST).iter().map(shown);
        for name in stated.chain(request.uri().authority().map(ToString::to_string)) {
            let host =
                name.parse::<Authority>().map_or_else(|_| String::new(), |name| name.host().to_ascii_lowercase());
            let is_allowed = self.allowed.iter().any(|origin| origin.host == host);
            if !is_loopback(&host) && !host.eq_ignore_ascii_case(own) && !is_allowed {
                return Err(refused(format!(
                    "This server listens on loopback and does not accept the host name \"{name}\": use 127.0.0.1. If \
                     this is your proxy or DNS name, start the cluster with -D rest.allowed-origins=http://{name}"
                )));
            }
        }
        Ok(())
    }

    /// Refuses a request from a page of another origin.
    pub(crate) fn check_page(&self, headers: &HeaderMap) -> Result<(), RestError> {
        let origin = headers.get(header::ORIGIN).map(shown);
        let stated = origin.as_deref().and_then(|origin| origin.parse::<Origin>().ok());
        if is_own_page(headers) || stated.is_some_and(|origin| self.allowed.contains(&origin)) {
            return Ok(());
        }
        let origin = origin.unwrap_or_else(|| "another site".to_owned());
        Err(refused(format!(
            "Cross-origin requests from {origin} are not allowed. If this origin is your proxy or DNS name for the \
             cluster, start the cluster with -D rest.allowed-origins=https://HOST. To let its pages call /streams, \
             list it in rest.streams.allowed-origins"
        )))
    }
}

/// Returns whether a request comes from one of this server's pages, or from no page at all.
pub(crate) fn is_own_page(headers: &HeaderMap) -> bool {
    match (headers.get(SEC_FETCH_SITE), headers.get(header::ORIGIN)) {
        // `none`: the user typed the address.
        (Some(site), _) => site == "same-origin" || site == "none",
        (None, Some(origin)) => shown(origin).parse::<Origin>().is_ok_and(|origin| {
            let name = headers.get(header::HOST).and_then(|name| Authority::try_from(name.as_bytes()).ok());
            name.is_some_and(|name| origin.is_at(&name))
        }),
        (None, None) => true,
    }
}

fn refused(text: String) -> RestError {
    RestError::new(StatusCode::FORBIDDEN, text)
}

fn shown(value: &HeaderValue) -> String {
    String::from_utf8_lossy(value.as_bytes()).chars().take(SHOWN_MAX).collect()
}

fn is_loopback(host: &str) -> bool {
    let name = host.strip_suffix('.').unwrap_or(host);
    let address = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')).unwrap_or(name);
    name == "localhost"
        || name.ends_with(".localhost")
        || address.parse::<IpAddr>().is_ok_and(|address| address.to_canonical().is_loopback())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use axum::body::Body;

    use super::*;

    fn pages(allowed: &[&str], listen: &str, address: &str) -> Pages {
        let allowed = allowed.iter().map(|text| text.parse().unwrap()).collect();
        Pages::new(allowed, listen, address.parse().unwrap())
    }

    fn request(headers: &[(&str, &str)]) -> Request {
        let request = headers
            .iter()
            .fold(Request::post("/v1/jars/upload"), |request, (name, value)| request.header(*name, *value));
        request.body(Body::empty()).unwrap()
    }

    #[test]
    fn a_server_on_loopback_answers_to_its_own_names() {
        let pages = pages(&["https://millrace.example"], "build-host:8081", "127.0.0.1:8081");
        let is_known = |host: &str| pages.check_name(&request(&[("host", host)])).is_ok();
        for own in [
            "127.0.0.1:8081",
            "localhost",
            "LOCALHOST:1",
            "a.localhost:8081",
            "[::1]:8081",
            "127.1.2.3",
            "build-host:8081",
        ] {
            assert!(is_known(own), "{own}");
        }
        assert!(is_known("millrace.example") && is_known("millrace.example:80"), "a proxy's name");
        for foreign in [
            "site.example:8081",
            "localhost.example",
            "0.0.0.0:8081",
            "10.0.0.1",
            "127.0.0.1.example",
            "",
            "[::2]",
            "a b",
        ] {
            assert!(!is_known(foreign), "{foreign}");
        }
        assert!(pages.check_name(&request(&[])).is_ok(), "HTTP/1.0 has no names");
        let absolute =
            Request::get("http://site.example/jobs").header("host", "127.0.0.1").body(Body::empty()).unwrap();
        assert!(pages.check_name(&absolute).is_err());
    }

    #[test]
    fn a_server_on_a_network_has_names_that_it_does_not_know() {
        let pages = pages(&[], "0.0.0.0:8081", "0.0.0.0:8081");
        assert!(pages.check_name(&request(&[("host", "jm-1:8081")])).is_ok());
    }

    #[test]
    fn only_pages_of_the_same_origin_and_of_allowed_ones_get_through() {
        let pages = pages(&["https://millrace.example", "http://tools.example:3000/"], "0.0.0.0:8081", "0.0.0.0:8081");
        let passes = |headers: &[(&str, &str)]| pages.check_page(request(headers).headers()).is_ok();
        let host = ("host", "jm-1:8081");
        // Other programs, and users who type an address.
        assert!(passes(&[host]) && passes(&[host, ("sec-fetch-site", "none")]));
        // The cluster's own page, also through a proxy that changes the name, such as Vite's.
        assert!(passes(&[host, ("origin", "http://jm-1:8081")]));
        assert!(passes(&[host, ("origin", "http://localhost:5173"), ("sec-fetch-site", "same-origin")]));
        assert!(
            passes(&[("host", "millrace.other"), ("origin", "https://millrace.other")]),
            "encrypted as far as a proxy"
        );
        for origin in ["https://millrace.example", "https://MILLRACE.example:443", "http://tools.example:3000"] {
            assert!(passes(&[host, ("origin", origin), ("sec-fetch-site", "cross-site")]), "{origin}");
            assert!(passes(&[host, ("origin", origin)]), "{origin}");
        }
        let foreign =
            ["http://site.example", "null", "", "http://jm-1", "http://jm-1:80", "file://", "http://millrace.example"];
        for origin in foreign {
            assert!(!passes(&[host, ("origin", origin)]), "{origin}");
            assert!(!passes(&[host, ("origin", origin), ("sec-fetch-site", "cross-site")]), "{origin}");
        }
        assert!(!passes(&[host, ("sec-fetch-site", "cross-site")]), "a link, or a picture");
        assert!(!passes(&[host, ("sec-fetch-site", "same-site")]), "another port");
    }

    #[test]
    fn what_is_no_origin_is_said() {
        for text in ["", "millrace.example", "ftp://a", "http://", "http://a/b", "http://a:b", "http://me@a", "*"] {
            let error = text.parse::<Origin>().unwrap_err().to_string();
            assert!(error.contains("https://HOST"), "{text}: {error}");
        }
    }
}
