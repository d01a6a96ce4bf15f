//! Opens connections for a guest, and reads its secrets, within the rules of its tenant.
//!
//! Invariant: a name is resolved once, and the connection uses only the checked addresses.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use millrace_connector_api::options::parse_options;
use millrace_connector_api::{AccessPolicy, ConnectorError, DataCounter, Permit, SecretName, TaskLog, blocking};
use millrace_connector_net::tls_options::{TlsOptions, unusable};
use millrace_sandbox::{ConnectorHost, GuestEnvironment, LogLevel, Network, Transport};
use rustls::pki_types::ServerName;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::spec::{Place, Spec};

/// An included connector asks for this to get its options with the current values of their secrets. No secret can have
/// this name.
const CURRENT_OPTIONS: &str = ".options";

/// An included connector adds to a data counter by asking for `.count NUMBER ACCUMULATOR`. The contract has no function
/// for counters, and the log drops lines when there are too many.
const COUNT_PREFIX: &str = ".count ";

/// Time limit for resolving a name, for connecting to each address, and for TLS's handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// After this time of silence, the operating system checks that the peer is still there.
const KEEPALIVE: Duration = Duration::from_secs(30);

pub(crate) struct Outside {
    pub policy: AccessPolicy,
    pub spec: Spec,
    pub log: Arc<dyn TaskLog>,
    pub environment: Arc<GuestEnvironment>,
}

/// Guests get errors as text, so the remedy is part of it.
fn explained(error: &ConnectorError) -> String {
    error.remedy().map_or_else(|| error.to_string(), |remedy| format!("{error}: {remedy}"))
}

fn without_brackets(host: &str) -> &str {
    host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host)
}

/// Returns the counter, the detail and the number in a request that begins with [`COUNT_PREFIX`].
fn parse_count(request: &str) -> Option<(DataCounter, &str, u64)> {
    let (count, accumulator) = request.strip_prefix(COUNT_PREFIX)?.split_once(' ')?;
    let (counter, detail) = DataCounter::parse(accumulator)?;
    Some((counter, detail, count.parse().ok()?))
}

impl Outside {
    fn network(&self, scheme: &str, host: &str, port: u16) -> Result<Network, ConnectorError> {
        Ok(match self.policy.endpoints.check(scheme, host, port)? {
            Permit::Granted { is_private: false } => Network::Public,
            Permit::Granted { is_private: true } | Permit::Trusted => Network::Any,
        })
    }

    fn check_listed(&self, name: &SecretName) -> Result<(), ConnectorError> {
        let message = format!("the connector does not list the secret \"{}\"", name.as_str());
        let unlisted =
            ConnectorError::Service { message, remedy: "add the secret's name to the connector's `secrets`" };
        if self.spec.secrets.contains(name) { Ok(()) } else { Err(unlisted) }
    }

    async fn tls_connector(&self, options: &str) -> Result<TlsConnector, ConnectorError> {
        let options: TlsOptions = parse_options("option", "tls", options)?;
        options.secrets().try_for_each(|name| self.check_listed(name))?;
        let tls = options.read(&self.policy).await?.decode().await?;
        // The first use reads the machine's authorities from disk.
        let config = blocking(move || tls.config().map_err(|error| unusable(&error))).await?;
        Ok(Arc::new(config).into())
    }
}

async fn connect(host: &str, port: u16, network: Network) -> Result<TcpStream, String> {
    let found = timeout(CONNECT_TIMEOUT, lookup_host((without_brackets(host), port))).await;
    let found = found.map_err(|_| "the DNS lookup timed out")?.map_err(|error| error.to_string())?;
    let is_allowed = |address: &SocketAddr| network == Network::Any || millrace_http::is_public(address.ip());
    let mut reason = format!("it has no public address: ask an admin to grant it as private:{host}:{port}");
    for address in found.filter(is_allowed).collect::<Vec<_>>() {
        match timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => reason = error.to_string(),
            Err(_) => reason = format!("no response within {} s", CONNECT_TIMEOUT.as_secs()),
        }
    }
    Err(reason)
}

#[async_trait]
impl ConnectorHost for Outside {
    fn environment(&self) -> Arc<GuestEnvironment> {
        Arc::clone(&self.environment)
    }

    fn allows_http(&self, scheme: &str, host: &str, port: u16) -> Option<Network> {
        self.network(scheme, host, port).ok()
    }

    async fn connect(&self, host: &str, port: u16) -> Result<Box<dyn Transport>, String> {
        // Grants write an IPv6 address in brackets, and most languages do not.
        let named = if host.parse::<std::net::Ipv6Addr>().is_ok() { format!("[{host}]") } else { host.to_owned() };
        let network = self.network(self.spec.scheme, &named, port).map_err(|error| explained(&error))?;
        let stream = connect(host, port, network).await;
        let stream = stream.map_err(|reason| format!("cannot connect to {named}:{port}: {reason}"))?;
        // The connection works without these settings.
        let _ = stream.set_nodelay(true);
        let _ = SockRef::from(&stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE));
        Ok(Box::new(stream))
    }

    async fn start_tls(
        &self,
        plain: Box<dyn Transport>,
        host: &str,
        options: &str,
    ) -> Result<Box<dyn Transport>, String> {
        let connector = self.tls_connector(options).await.map_err(|error| explained(&error))?;
        let name = ServerName::try_from(without_brackets(host).to_owned()).map_err(|error| error.to_string())?;
        match timeout(CONNECT_TIMEOUT, connector.connect(name, plain)).await {
            Ok(Ok(stream)) => Ok(Box::new(stream)),
            Ok(Err(error)) => Err(format!("the TLS handshake with {host} failed: {error}")),
            Err(_) => Err(format!("the TLS handshake with {host} timed out")),
        }
    }

    async fn secret(&self, name: &str) -> Result<String, String> {
        if name == CURRENT_OPTIONS && self.spec.place == Place::Included {
            return self.spec.options_for_guest(&self.policy).await.map_err(|error| explained(&error));
        }
        if self.spec.place == Place::Included
            && let Some((counter, detail, count)) = parse_count(name)
        {
            self.log.count(counter, detail, count);
            return Ok(String::new());
        }

        let name = SecretName::new(name)?;
        self.check_listed(&name).map_err(|error| explained(&error))?;
        self.policy.secrets.reveal(&name).await.map_err(|error| explained(&error))
    }

    fn log(&self, level: LogLevel, line: &str) {
        match level {
            LogLevel::Error | LogLevel::Warn => self.log.warn(line),
            LogLevel::Info | LogLevel::Debug => self.log.line(line),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_names_a_data_counter_and_its_detail() {
        assert_eq!(parse_count(".count 3 numRecordsRejectedBySink"), Some((DataCounter::RejectedOutput, "", 3)));
        assert_eq!(parse_count(".count 1 numInputGaps.the stream"), Some((DataCounter::LostInput, "the stream", 1)));
        assert_eq!(parse_count(".count 1 other"), None);
        assert_eq!(parse_count("password"), None);
    }
}
