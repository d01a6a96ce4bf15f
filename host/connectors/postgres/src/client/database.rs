//! Opens connections to the database of a connector.

use std::time::Duration;

use bytes::BytesMut;
use millrace_connector_api::options::Span;
use millrace_connector_api::{AccessPolicy, ConnectorError, SecretName};
use millrace_connector_net::tls_options::TlsOptions;
use postgres_protocol::message::frontend;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::connection::Connection;
use super::login::Login;
use super::messages::{split, within};
use super::settings;
use super::tls::negotiate;
use super::url::Url;
use crate::error::Result;

/// Time limit of connecting and logging in, of a ping, and of the checks for which a user waits.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// TCP probes a silent connection at this interval, so that a dead host shows within minutes.
const KEEPALIVE: Duration = Duration::from_secs(10);

/// A connection that has rested for this long is tested before it is used.
const PING_AFTER: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Sql,
    Replication,
}

#[derive(Debug, Clone)]
pub struct Database {
    pub url: Url,
    password: Option<SecretName>,
    tls: TlsOptions,
    /// How long the server may be silent while an answer is due.
    timeout: Duration,
}

/// Long enough to sort a large table, or to wait for a long transaction.
pub fn default_timeout() -> Span {
    Span::seconds::<600>()
}

impl Database {
    pub fn new(url: &Url, password: Option<&SecretName>, tls: Option<&TlsOptions>, timeout: Span) -> Self {
        Self {
            url: url.clone(),
            password: password.cloned(),
            tls: tls.cloned().unwrap_or_default(),
            timeout: timeout.0,
        }
    }

    /// Checks the server against the tenant's grants.
    pub fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        policy.endpoints.check("postgres", &self.url.host, self.url.port).map(drop)
    }

    /// Runs checks for which a user waits.
    pub async fn probe<T>(&self, checks: impl Future<Output = Result<T>>) -> Result<T, ConnectorError> {
        within(CONNECT_TIMEOUT, checks).await.map_err(|error| error.at(&self.url))
    }

    pub async fn connect(&self, policy: &AccessPolicy, mode: Mode) -> Result<Connection> {
        self.check(policy)?;
        let password = policy.secrets.get_optional(self.password.as_ref()).await?;
        within(CONNECT_TIMEOUT, Box::pin(self.log_in(policy, mode, password.as_deref()))).await
    }

    async fn log_in(&self, policy: &AccessPolicy, mode: Mode, password: Option<&str>) -> Result<Connection> {
        let url = &self.url;
        let socket = TcpStream::connect((url.bare_host(), url.port)).await?;
        socket.set_nodelay(true)?;
        SockRef::from(&socket).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE).with_interval(KEEPALIVE))?;
        let (stream, binding) = negotiate(socket, url, &self.tls, policy).await?;
        let (mut input, mut output) = split(stream, self.timeout);

        let parameters = [
            ("user", url.user.as_str()),
            ("database", &url.database),
            ("application_name", &url.application_name),
            ("client_encoding", "UTF8"),
            ("options", &url.options),
            ("replication", if mode == Mode::Replication { "database" } else { "" }),
        ];
        let mut startup = BytesMut::new();
        frontend::startup_message(parameters.into_iter().filter(|(_, value)| !value.is_empty()), &mut startup)?;
        output.send(&startup).await?;
        // Without TLS the hash is empty, and no honest server offers to bind to it.
        let binding = url.requires_channel_binding.then(|| binding.unwrap_or_default());
        Login { user: &url.user, password, binding }.run(&mut input, &mut output).await?;

        let mut connection = Connection::new(input, output);
        settings::apply(&mut connection, url, mode == Mode::Replication).await?;
        Ok(connection)
    }
}

/// A connection that is opened when it is needed, and again if it was closed while it rested.
pub struct Session {
    database: Database,
    policy: AccessPolicy,
    /// With the time of its last use.
    open: Option<(Connection, Instant)>,
}

impl Session {
    pub fn new(database: Database, policy: AccessPolicy) -> Self {
        Self { database, policy, open: None }
    }

    pub fn url(&self) -> &Url {
        &self.database.url
    }

    /// Returns the connection. A transaction must end before the next call, which may return another one.
    pub async fn connection(&mut self) -> Result<&mut Connection> {
        let mut open = self.open.take();
        if let Some((connection, used)) = &mut open
            && used.elapsed() > PING_AFTER
            && within(CONNECT_TIMEOUT, connection.execute("")).await.is_err()
        {
            open = None;
        }
        let connection = match open {
            Some((connection, _)) => connection,
            None => self.database.connect(&self.policy, Mode::Sql).await?,
        };
        Ok(&mut self.open.insert((connection, Instant::now())).0)
    }

    /// Closes the connection, which rolls back its transaction.
    pub fn close(&mut self) {
        self.open = None;
    }
}
