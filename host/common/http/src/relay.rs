//! The client that passes requests on to another process of the cluster.
//!
//! It sends a request as it is. The usual client would normalise the path and add headers.

use std::time::Duration;

use hyper::body::Body;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use rustls::ClientConfig;

/// Maximum number of idle connections to a server.
const IDLE_CONNECTIONS_MAX: usize = 16;

/// How long an idle connection stays open.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// A client for requests with bodies of type `B`. It never uses a proxy.
pub type Relay<B> = Client<HttpsConnector<HttpConnector>, B>;

/// Returns a client that verifies servers as `tls` says.
pub fn relay<B: Body<Data: Send> + Send>(tls: ClientConfig, connect_timeout: Duration) -> Relay<B> {
    let mut connector = HttpConnector::new();
    connector.set_nodelay(true);
    connector.set_connect_timeout(Some(connect_timeout));
    connector.enforce_http(false);
    let connector =
        HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1().wrap_connector(connector);
    Client::builder(TokioExecutor::new())
        .pool_timer(TokioTimer::new())
        .pool_idle_timeout(IDLE_TIMEOUT)
        .pool_max_idle_per_host(IDLE_CONNECTIONS_MAX)
        .build(connector)
}
