//! Grants: the external hosts and the environment variables that a tenant's code may access.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Prefix of origins in the cluster's private network.
const PRIVATE: &str = "private:";

/// Maximum length of a host's name, in bytes.
const HOST_BYTES_MAX: usize = 253;

/// An origin that requests may go to: `https://HOST` or `http://HOST:PORT`. A host in a private network is written as
/// `private:http://HOST`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HttpGrant {
    /// Whether requests use HTTPS.
    pub is_encrypted: bool,
    /// A lower-case name, or an address.
    pub host: String,
    pub port: u16,
    /// Whether the host may have a loopback or private address.
    pub is_private: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "\"{0}\" is not a valid origin: write https://HOST, http://HOST:PORT, or private:http://HOST for a private network"
)]
pub struct GrantError(String);

impl FromStr for HttpGrant {
    type Err = GrantError;

    fn from_str(text: &str) -> Result<Self, GrantError> {
        let read = || {
            let origin = text.strip_prefix(PRIVATE).unwrap_or(text);
            let (scheme, authority) = origin.split_once("://")?;
            let is_encrypted = match scheme.to_ascii_lowercase().as_str() {
                "https" => true,
                "http" => false,
                _ => return None,
            };
            let authority = authority.strip_suffix('/').unwrap_or(authority);
            // An IPv6 address has colons within its brackets.
            let (host, port) = match authority.rsplit_once(':') {
                Some((host, port)) if !port.ends_with(']') => (host, port.parse().ok().filter(|port| *port > 0)?),
                _ => (authority, default_port(is_encrypted)),
            };
            let host = host.to_ascii_lowercase();
            let address = address(&host);
            let is_name = host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
            let is_host = address.is_some() || (is_name && !host.is_empty() && host.len() <= HOST_BYTES_MAX);
            // An explicit address is allowed even if it is private.
            let is_private = text.starts_with(PRIVATE) || address.is_some() || host == "localhost";
            is_host.then_some(Self { is_encrypted, host, port, is_private })
        };
        read().ok_or_else(|| GrantError(text.chars().take(200).collect()))
    }
}

impl fmt::Display for HttpGrant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_private && address(&self.host).is_none() && self.host != "localhost" {
            f.write_str(PRIVATE)?;
        }
        let scheme = if self.is_encrypted { "https" } else { "http" };
        write!(f, "{scheme}://{}", self.host)?;
        if self.port == default_port(self.is_encrypted) { Ok(()) } else { write!(f, ":{}", self.port) }
    }
}

/// The address of a Kafka broker, `HOST:PORT`, in lower case.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BrokerAddress(String);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("\"{0}\" is not a valid broker address: write HOST:PORT")]
pub struct BrokerAddressError(String);

impl FromStr for BrokerAddress {
    type Err = BrokerAddressError;

    fn from_str(text: &str) -> Result<Self, BrokerAddressError> {
        let is_port = |port: &str| port.parse::<u16>().is_ok_and(|port| port > 0);
        match text.rsplit_once(':') {
            Some((host, port)) if !host.is_empty() && host.len() <= HOST_BYTES_MAX && is_port(port) => {
                Ok(Self(text.to_ascii_lowercase()))
            }
            _ => Err(BrokerAddressError(text.chars().take(200).collect())),
        }
    }
}

impl fmt::Display for BrokerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Returns the port to use if a URL has none.
pub const fn default_port(is_encrypted: bool) -> u16 {
    if is_encrypted { 443 } else { 80 }
}

fn address(host: &str) -> Option<IpAddr> {
    host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host).parse().ok()
}

/// The endpoints that a tenant's connectors may reach. The default tenant may also reach the endpoints that the process
/// allows.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ConnectorGrants {
    /// Origins of HTTP connectors.
    pub http_origins: Vec<String>,
    /// Brokers of Kafka connectors.
    pub kafka_brokers: Vec<String>,
}

/// The resources that a tenant may access. Guests get a grant only if their bundle requests it; connectors need no
/// request.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Grants {
    /// The origins that requests may go to.
    pub http: BTreeSet<HttpGrant>,
    /// The environment variables of TaskManagers that guests may read.
    pub env: BTreeSet<String>,
}

impl Grants {
    /// Returns the subset of these grants that a bundle requests. `http` lists hosts with optional ports, and `env`
    /// lists variables.
    #[must_use]
    pub fn asked_for(&self, http: &[String], env: &[String]) -> Self {
        let is_asked = |grant: &&HttpGrant| {
            let HttpGrant { host, port, .. } = grant;
            http.iter()
                .any(|asked| asked.eq_ignore_ascii_case(host) || asked.eq_ignore_ascii_case(&format!("{host}:{port}")))
        };
        Self {
            http: self.http.iter().filter(is_asked).cloned().collect(),
            env: self.env.iter().filter(|name| env.contains(name)).cloned().collect(),
        }
    }

    /// Returns the grant that allows a request, if there is one.
    pub fn http(&self, is_encrypted: bool, host: &str, port: u16) -> Option<&HttpGrant> {
        let is_meant = |grant: &&HttpGrant| {
            grant.is_encrypted == is_encrypted && grant.port == port && grant.host.eq_ignore_ascii_case(host)
        };
        self.http.iter().find(is_meant)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn origins_are_read_and_written_alike() {
        for text in [
            "https://api.example.com",
            "http://a:8080",
            "private:http://db",
            "http://127.0.0.1:9",
            "https://[::1]:8443",
        ] {
            assert_eq!(text.parse::<HttpGrant>().unwrap().to_string(), text);
        }
        assert_eq!("HTTPS://A.example:443/".parse::<HttpGrant>().unwrap().to_string(), "https://a.example");
        assert!("http://localhost".parse::<HttpGrant>().unwrap().is_private);
        for wrong in
            ["api.example.com", "ftp://a", "https://", "https://a/b", "https://a:0", "https://me@a", "http://*"]
        {
            assert!(wrong.parse::<HttpGrant>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_bundle_has_what_is_granted_and_asked_for() {
        let grants = Grants {
            http: ["https://a", "https://b:8443"].iter().map(|text| text.parse().unwrap()).collect(),
            env: BTreeSet::from(["KEY".to_owned(), "OTHER".to_owned()]),
        };
        let had = grants.asked_for(&["A".to_owned(), "c".to_owned()], &["KEY".to_owned(), "NONE".to_owned()]);
        assert!(had.http(true, "a", 443).is_some() && had.http(false, "a", 443).is_none());
        assert!(had.http(true, "b", 8443).is_none() && grants.http(true, "b", 8443).is_some());
        assert_eq!(had.env, BTreeSet::from(["KEY".to_owned()]));
    }
}
