//! The options of a data plane.

use std::time::Duration;

use millrace_tls::PeerTls;

#[derive(Debug, Clone)]
pub struct DataPlaneOptions {
    /// The address to listen on, as `host:port`; port 0 selects a free one.
    pub listen: String,
    /// The host at which others reach this TaskManager; defaults to the host in `listen`.
    pub advertised_host: Option<String>,
    /// The port at which others reach this TaskManager; defaults to the one that it listens on.
    pub advertised_port: Option<u16>,
    /// Time limit for a connection to identify itself.
    pub handshake_timeout: Duration,
    /// Maximum number of concurrent handshakes. Further connections wait.
    pub half_open_max: usize,
    /// Maximum number of connections; more are refused.
    pub connections_max: usize,
    /// TLS settings for connections between TaskManagers.
    pub tls: PeerTls,
}

impl DataPlaneOptions {
    /// Creates the default options with this address to listen on.
    pub fn new(listen: impl Into<String>) -> Self {
        Self {
            listen: listen.into(),
            advertised_host: None,
            advertised_port: None,
            handshake_timeout: Duration::from_secs(5),
            half_open_max: 64,
            connections_max: 1024,
            tls: PeerTls::default(),
        }
    }
}
