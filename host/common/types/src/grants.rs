//! Grants: the endpoints and the environment variables that a tenant's jobs may access.
//!
//! Invariant: [`Grant::covers`] alone decides whether a connection is allowed, whoever opens it. It knows no connector.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Prefix of endpoints in the cluster's private network.
const PRIVATE: &str = "private:";

/// The scheme of the connections that an application's own connectors open.
pub const TCP_SCHEME: &str = "tcp";

/// The scheme of the addresses to which jobs may send requests with the role of their machine or pod.
pub const ROLE_SCHEME: &str = "aws-role";

/// In a manifest's `http`, this requests all of the tenant's HTTP grants.
pub const ALL_GRANTED_HOSTS: &str = "*";

/// Maximum length of a host's name, in bytes.
const HOST_BYTES_MAX: usize = 253;

/// Maximum length of a scheme, in bytes.
const SCHEME_BYTES_MAX: usize = 40;

/// An endpoint that connections may go to: `https://HOST`, `http://HOST:PORT`, or `CONNECTOR://HOST:PORT`. `private:`
/// in front allows a name that resolves to a private network.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Grant {
    /// `http`, `https`, `tcp`, or the name of a connector.
    pub scheme: String,
    /// A lower-case name or an address. `*.example.com` stands for all names below `example.com`.
    pub host: String,
    pub port: u16,
    /// Whether the host may have a loopback or private address.
    pub is_private: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "\"{0}\" is not a valid endpoint: write https://HOST, http://HOST:PORT, private:http://HOST for a private network, \
     or HOST:PORT for a connector such as Kafka"
)]
pub struct GrantError(String);

impl Grant {
    /// Returns whether a connection to this place is allowed. Hosts are compared as written, not by their addresses.
    pub fn covers(&self, scheme: &str, host: &str, port: u16) -> bool {
        let host = host.to_ascii_lowercase();
        let is_host = match self.host.strip_prefix('*') {
            Some(domain) => host.ends_with(domain) && is_name(&host) && address(&host).is_none(),
            None => host == self.host,
        };
        is_host && self.port == port && self.scheme.eq_ignore_ascii_case(scheme)
    }

    /// Returns the grant that allows a connection. One for a private network takes precedence.
    pub fn find<'a>(grants: &'a BTreeSet<Self>, scheme: &str, host: &str, port: u16) -> Option<&'a Self> {
        grants.iter().filter(|grant| grant.covers(scheme, host, port)).max_by_key(|grant| grant.is_private)
    }

    pub fn is_http(&self) -> bool {
        default_port(&self.scheme).is_some()
    }

    /// Returns `HOST:PORT`.
    pub fn authority(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }
}

impl FromStr for Grant {
    type Err = GrantError;

    fn from_str(text: &str) -> Result<Self, GrantError> {
        let read = || {
            let lower = text.to_ascii_lowercase();
            let (scheme, authority) = lower.strip_prefix(PRIVATE).unwrap_or(&lower).split_once("://")?;
            let authority = authority.strip_suffix('/').unwrap_or(authority);
            let (host, port) = host_and_port(authority).or_else(|| Some((authority, default_port(scheme)?)))?;
            let is_scheme = scheme.len() <= SCHEME_BYTES_MAX && is_name(scheme);
            let is_host = address(host).is_some() || is_name(host.strip_prefix("*.").unwrap_or(host));
            let is_private = lower.starts_with(PRIVATE) || is_local(host);
            (is_scheme && is_host).then(|| Self { scheme: scheme.to_owned(), host: host.to_owned(), port, is_private })
        };
        read().ok_or_else(|| GrantError(text.chars().take(200).collect()))
    }
}

impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_private && !is_local(&self.host) {
            f.write_str(PRIVATE)?;
        }
        write!(f, "{}://{}", self.scheme, self.host)?;
        if Some(self.port) == default_port(&self.scheme) { Ok(()) } else { write!(f, ":{}", self.port) }
    }
}

/// Splits `HOST:PORT`. An IPv6 address keeps its brackets.
pub fn host_and_port(authority: &str) -> Option<(&str, u16)> {
    let (host, port) = authority.rsplit_once(':').filter(|(host, _)| (1..=HOST_BYTES_MAX).contains(&host.len()))?;
    Some((host, port.parse().ok().filter(|port| *port > 0)?))
}

/// Returns the port to use if a URL has none. Only HTTP has one.
pub fn default_port(scheme: &str) -> Option<u16> {
    match scheme {
        "http" => Some(80),
        "https" => Some(443),
        _ => None,
    }
}

fn is_name(host: &str) -> bool {
    (1..=HOST_BYTES_MAX).contains(&host.len())
        && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

/// Whoever grants an address, or `localhost`, knows whether it is private.
fn is_local(host: &str) -> bool {
    address(host).is_some() || host == "localhost"
}

fn address(host: &str) -> Option<IpAddr> {
    host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host).parse().ok()
}

/// The resources that a tenant may access. Guests get a grant only if their bundle requests it; connectors need no
/// request.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Grants {
    pub endpoints: BTreeSet<Grant>,
    /// The environment variables of TaskManagers that guests may read.
    pub env: BTreeSet<String>,
}

impl Grants {
    /// Returns the part of these grants that a bundle requests. `http` lists hosts with optional ports, or
    /// [`ALL_GRANTED_HOSTS`]. `env` lists variables.
    #[must_use]
    pub fn asked_for(&self, http: &[String], env: &[String]) -> Self {
        let narrowed = |grant: &Grant, asked: &str| {
            if asked == ALL_GRANTED_HOSTS {
                return grant.is_http().then(|| grant.clone());
            }

            let (host, port) = host_and_port(asked).unwrap_or((asked, grant.port));
            let is_covered = grant.is_http() && grant.covers(&grant.scheme, host, port);
            is_covered.then(|| Grant { host: host.to_ascii_lowercase(), ..grant.clone() })
        };
        let endpoints = self.endpoints.iter().flat_map(|grant| http.iter().filter_map(|asked| narrowed(grant, asked)));
        Self {
            endpoints: endpoints.collect(),
            env: self.env.iter().filter(|name| env.contains(name)).cloned().collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn grants_are_read_and_written_alike() {
        for text in [
            "https://api.example.com",
            "http://a:8080",
            "private:http://db",
            "http://127.0.0.1:9",
            "https://[::1]:8443",
            "https://[::1]",
            "kafka://*.example.com:9092",
            "postgres://db:5432",
        ] {
            assert_eq!(text.parse::<Grant>().unwrap().to_string(), text);
        }
        assert_eq!("HTTPS://A.example:443/".parse::<Grant>().unwrap().to_string(), "https://a.example");
        assert!("http://localhost".parse::<Grant>().unwrap().is_private);
        let wrong = "a.example kafka://a https:// https://a/b https://a:0 https://me@a http://* http://*a.b ://a:1";
        for wrong in wrong.split(' ') {
            assert!(wrong.parse::<Grant>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_wildcard_covers_only_names_below_its_domain() {
        let grant: Grant = "kafka://*.example.com:9092".parse().unwrap();
        assert!(grant.covers("kafka", "B1.eu.example.com", 9092));
        for host in ["example.com", "evilexample.com", "a.example.com.evil", "evil/.example.com"] {
            assert!(!grant.covers("kafka", host, 9092), "{host}");
        }
        assert!(!grant.covers("kafka", "a.example.com", 9093) && !grant.covers("http", "a.example.com", 9092));
        assert!(!"http://*.0.1".parse::<Grant>().unwrap().covers("http", "127.0.0.1", 80));
    }

    #[test]
    fn a_bundle_has_what_is_granted_and_asked_for() {
        let granted = ["https://a", "https://b:8443", "https://*.c", "kafka://a:9092"];
        let grants = Grants {
            endpoints: granted.iter().map(|text| text.parse().unwrap()).collect(),
            env: BTreeSet::from(["KEY".to_owned(), "OTHER".to_owned()]),
        };
        let had = grants.asked_for(&["A", "b:443", "x.c", "d"].map(str::to_owned), &["KEY", "NONE"].map(str::to_owned));
        assert_eq!(had.endpoints.iter().map(Grant::to_string).collect::<Vec<_>>(), ["https://a", "https://x.c"]);
        assert_eq!(had.env, BTreeSet::from(["KEY".to_owned()]));

        let all_http = grants.asked_for(&[ALL_GRANTED_HOSTS.to_owned()], &[]);
        let endpoints: Vec<_> = all_http.endpoints.iter().map(Grant::to_string).collect();
        assert_eq!(endpoints, ["https://*.c", "https://a", "https://b:8443"]);
        assert!(all_http.env.is_empty());
    }
}
