//! The origin of a URL: its scheme, host and port.

use std::fmt;

use http::uri::Authority;
use millrace_types::default_port;

use crate::{ConnectorError, Endpoints};

/// The target of requests: `https://HOST` or `http://HOST:PORT`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Origin {
    pub scheme: &'static str,
    pub host: String,
    pub port: u16,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.scheme, self.host)?;
        if Some(self.port) == default_port(self.scheme) { Ok(()) } else { write!(f, ":{}", self.port) }
    }
}

impl Origin {
    /// Splits the origin off a URL. Returns it with the rest, which is empty or begins with `/` or `?`.
    pub fn split(url: &str) -> Result<(Self, &str), String> {
        let (scheme, rest) = url.split_once("://").unwrap_or_default();
        let scheme = ["http", "https"].into_iter().find(|known| known.eq_ignore_ascii_case(scheme));
        let scheme = scheme.ok_or("it does not begin with https:// or http://")?;
        let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
        let (authority, rest) = rest.split_at(end);
        if authority.contains(['@', '{', '}']) {
            return Err("the host and port must be literal, without a user name or placeholders".to_owned());
        }
        let parsed: Authority = authority.parse().map_err(|_| format!("\"{authority}\" is not HOST or HOST:PORT"))?;
        let stated = authority.len() > parsed.host().len();
        let port = match if stated { parsed.port_u16() } else { default_port(scheme) } {
            Some(port) if port > 0 => port,
            _ => return Err(format!("\"{authority}\" needs a port from 1 to 65535")),
        };
        if parsed.host().is_empty() {
            return Err("the host is missing".to_owned());
        }
        Ok((Self { scheme, host: parsed.host().to_ascii_lowercase(), port }, rest))
    }
}

impl Endpoints {
    /// Checks that requests may go to a URL.
    pub fn check_url(&self, url: &str) -> Result<(), ConnectorError> {
        // A password may precede the host.
        let shown = || url.rsplit_once('@').map_or_else(|| url.to_owned(), |(_, rest)| format!("…@{rest}"));
        let (origin, _) = Origin::split(url).map_err(|reason| ConnectorError::Origin { text: shown(), reason })?;
        self.check_origin(&origin)
    }

    pub fn check_origin(&self, origin: &Origin) -> Result<(), ConnectorError> {
        self.check(origin.scheme, &origin.host, origin.port).map(drop)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn origin(url: &str) -> Origin {
        Origin::split(url).unwrap().0
    }

    #[test]
    fn only_what_is_named_is_allowed() {
        let origins =
            Endpoints::none().naming(["http://Service.Example", "http://127.0.0.1:8080/", "http://[::1]:9"]).unwrap();
        for url in
            ["http://service.example/x", "HTTP://SERVICE.example:80?x", "http://127.0.0.1:8080", "http://[::1]:9/{}"]
        {
            origins.check_origin(&origin(url)).unwrap();
        }
        for url in [
            "http://service.example:8080/",
            "https://service.example/",
            "https://service.example:80/",
            "http://127.0.0.1/",
            "http://localhost:8080/",
            "http://service.example.evil/",
            "http://[::1]/",
        ] {
            let error = origins.check_origin(&origin(url)).unwrap_err();
            assert!(error.to_string().contains("http://127.0.0.1:8080"), "{error}");
        }
        let error = Endpoints::none().check_origin(&origin("http://service.example")).unwrap_err();
        assert!(
            error.to_string().contains("no endpoints") && error.remedy().unwrap().contains("--http-origin"),
            "{error}"
        );
    }

    #[test]
    fn what_is_no_origin_is_refused() {
        for (url, reason) in [
            ("ftp://service.example", "http://"),
            ("service.example", "http://"),
            ("http://", "HOST"),
            ("http://:80", "host"),
            ("http://user@service.example", "user"),
            ("http://{}.example", "placeholders"),
            ("http://a b", "HOST"),
            ("http://service.example:0", "port"),
            ("http://service.example:99999", "port"),
            ("http://service.example:", "port"),
        ] {
            let refused = Origin::split(url).unwrap_err();
            assert!(refused.contains(reason), "{url}: {refused}");
        }
        let error = Endpoints::none().check_url("https://ali:hunter2@service.example").unwrap_err();
        assert!(!error.to_string().contains("hunter2"), "{error}");
        let error = Endpoints::none().naming(["http://service.example/path"]).unwrap_err();
        assert!(error.to_string().contains("http://service.example/path"), "{error}");
    }
}
