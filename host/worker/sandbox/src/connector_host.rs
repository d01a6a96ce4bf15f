//! The interface between a connector's instance and whoever has opened it: the host's half of the `outside` interface.

use std::sync::Arc;

use async_trait::async_trait;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::environment::GuestEnvironment;
use crate::host::LogLevel;

/// The bytes of a connection, with or without TLS.
pub trait Transport: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Transport for T {}

/// A connection that a guest holds.
pub struct Connection {
    pub(crate) host: String,
    /// `None` after a failed handshake.
    pub(crate) transport: Option<Box<dyn Transport>>,
}

/// Where the addresses of an allowed host may lie.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Network {
    Public,
    Any,
}

/// Decides what a connector may access. The guest gets each error as text.
#[async_trait]
pub trait ConnectorHost: Send + Sync {
    /// Returns the job's variables. Called whenever an instance opens.
    fn environment(&self) -> Arc<GuestEnvironment> {
        Arc::default()
    }

    /// Returns `None` if requests to this origin are not granted.
    fn allows_http(&self, scheme: &str, host: &str, port: u16) -> Option<Network>;

    /// Opens a TCP connection, if it is granted.
    async fn connect(&self, host: &str, port: u16) -> Result<Box<dyn Transport>, String>;

    /// Starts TLS with a host, with the options that the guest has given.
    async fn start_tls(
        &self,
        plain: Box<dyn Transport>,
        host: &str,
        options: &str,
    ) -> Result<Box<dyn Transport>, String>;

    /// Returns a secret, if the connector may read it.
    async fn secret(&self, name: &str) -> Result<String, String>;

    /// Writes a line to the log. Its rate and length are already checked.
    fn log(&self, level: LogLevel, line: &str);
}
