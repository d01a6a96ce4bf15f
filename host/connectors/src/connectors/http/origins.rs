//! The allowlist of origins for HTTP connectors. It keeps a tenant's jobs away from the machine's network.
//!
//! Invariants:
//! - An origin is scheme, host and port. Hosts are compared as written, not by the addresses to which they resolve.
//! - A process that sends requests allows only explicitly listed origins.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use http::uri::Authority;
use millrace_types::default_port;

use crate::ConnectorError;

/// The target of requests: `https://HOST` or `http://HOST:PORT`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Origin {
    is_encrypted: bool,
    host: String,
    port: u16,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.is_encrypted { "https" } else { "http" }, self.host)?;
        if self.port == default_port(self.is_encrypted) { Ok(()) } else { write!(f, ":{}", self.port) }
    }
}

impl Origin {
    /// Splits the origin off a URL. Returns it with the rest, which is empty or begins with `/` or `?`.
    pub fn split(url: &str) -> Result<(Self, &str), String> {
        let (scheme, rest) = url.split_once("://").unwrap_or_default();
        let is_encrypted = scheme.eq_ignore_ascii_case("https");
        if !is_encrypted && !scheme.eq_ignore_ascii_case("http") {
            return Err("it does not begin with https:// or http://".to_owned());
        }
        let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
        let (authority, rest) = rest.split_at(end);
        if authority.contains(['@', '{', '}']) {
            return Err("the host and port must be literal, without a user name or placeholders".to_owned());
        }
        let parsed: Authority = authority.parse().map_err(|_| format!("\"{authority}\" is not HOST or HOST:PORT"))?;
        let stated = authority.len() > parsed.host().len();
        let port = match parsed.port_u16() {
            Some(port) if port > 0 => port,
            None if !stated => default_port(is_encrypted),
            _ => return Err(format!("\"{authority}\" needs a port from 1 to 65535")),
        };
        if parsed.host().is_empty() {
            return Err("it names no host".to_owned());
        }
        Ok((Self { is_encrypted, host: parsed.host().to_ascii_lowercase(), port }, rest))
    }
}

/// The origins that HTTP connectors may reach. Cheap to clone.
#[derive(Debug, Clone)]
pub struct HttpOrigins(Origins);

#[derive(Debug, Clone)]
enum Origins {
    Unrestricted,
    Only(Arc<BTreeSet<Origin>>),
}

impl HttpOrigins {
    /// Allows nothing.
    pub fn none() -> Self {
        Self(Origins::Only(Arc::default()))
    }

    /// Allows all origins. Used to inspect an application without sending requests.
    pub fn unrestricted() -> Self {
        Self(Origins::Unrestricted)
    }

    /// Allows these origins: `https://HOST` or `http://HOST:PORT`.
    ///
    /// # Errors
    /// If a text is not an origin.
    pub fn only<'a>(origins: impl IntoIterator<Item = &'a str>) -> Result<Self, ConnectorError> {
        let parse = |text: &str| {
            let refuse = |reason| ConnectorError::Origin { text: text.to_owned(), reason };
            match Origin::split(text).map_err(refuse)? {
                (origin, "" | "/") => Ok(origin),
                _ => Err(refuse("nothing may follow the host and port of an origin".to_owned())),
            }
        };
        let origins: Result<BTreeSet<_>, _> = origins.into_iter().map(parse).collect();
        Ok(Self(Origins::Only(Arc::new(origins?))))
    }

    /// Returns the origins allowed for tenants other than the default tenant.
    pub(crate) fn for_others(&self) -> Self {
        if matches!(self.0, Origins::Unrestricted) { self.clone() } else { Self::none() }
    }

    /// Returns a copy that also allows the origins in `further`.
    ///
    /// # Errors
    /// If a text is not an origin.
    pub fn with(&self, further: &[String]) -> Result<Self, ConnectorError> {
        let Origins::Only(known) = &self.0 else { return Ok(self.clone()) };
        let Self(Origins::Only(further)) = Self::only(further.iter().map(String::as_str))? else {
            return Ok(self.clone());
        };
        Ok(Self(Origins::Only(Arc::new(known.union(&further).cloned().collect()))))
    }

    /// Checks that requests may go to a URL.
    pub(crate) fn check_url(&self, url: &str) -> Result<(), ConnectorError> {
        // A password may precede the host.
        let shown = || url.rsplit_once('@').map_or_else(|| url.to_owned(), |(_, rest)| format!("…@{rest}"));
        let (origin, _) = Origin::split(url).map_err(|reason| ConnectorError::Origin { text: shown(), reason })?;
        self.check(&origin)
    }

    /// Checks that requests may go to an origin.
    pub fn check(&self, origin: &Origin) -> Result<(), ConnectorError> {
        let allowed = match &self.0 {
            Origins::Unrestricted => return Ok(()),
            Origins::Only(origins) if origins.contains(origin) => return Ok(()),
            Origins::Only(origins) if origins.is_empty() => "none are configured for this process".to_owned(),
            Origins::Only(origins) => origins.iter().map(Origin::to_string).collect::<Vec<_>>().join(", "),
        };
        Err(ConnectorError::OutsideOrigins { origin: origin.to_string(), allowed })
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
            HttpOrigins::only(["http://Service.Example", "http://127.0.0.1:8080/", "http://[::1]:9"]).unwrap();
        for url in
            ["http://service.example/x", "HTTP://SERVICE.example:80?x", "http://127.0.0.1:8080", "http://[::1]:9/{}"]
        {
            origins.check(&origin(url)).unwrap();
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
            let error = origins.check(&origin(url)).unwrap_err();
            assert!(error.to_string().contains("http://127.0.0.1:8080"), "{error}");
        }
        let error = HttpOrigins::none().check(&origin("http://service.example")).unwrap_err();
        assert!(error.to_string().contains("none") && error.remedy().unwrap().contains("--http-origin"), "{error}");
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
        let error = HttpOrigins::none().check_url("https://ali:hunter2@service.example").unwrap_err();
        assert!(!error.to_string().contains("hunter2"), "{error}");
        let error = HttpOrigins::only(["http://service.example/path"]).unwrap_err();
        assert!(error.to_string().contains("http://service.example/path"), "{error}");
    }
}
