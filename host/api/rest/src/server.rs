//! The REST server.

use std::future::{Future, IntoFuture};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use millrace_jobmanager::{JobManager, on_query_threads};
use millrace_tls::{Incoming, RestTls};
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpListener;

use crate::connections::{self, Connections, connections_max};
use crate::gate::Gate;
use crate::options::RestOptions;
use crate::postgres::RestClient;

/// How long a stopping server waits for requests in progress. A long poll for results may exceed this limit.
const DRAIN_MAX: Duration = Duration::from_secs(5);

/// How long a client may leave a response unread. It holds a share of the limits meanwhile.
const UNREAD_MAX: Duration = Duration::from_secs(300);

/// How long a client of PostgreSQL may be silent before its machine is asked whether it is still there.
const KEEPALIVE: Duration = Duration::from_secs(60);

/// A REST server that is already listening.
pub struct RestServer {
    listener: TcpListener,
    postgres: Option<TcpListener>,
    address: SocketAddr,
    tls: RestTls,
    gate: Gate,
}

async fn listen(address: &str) -> std::io::Result<TcpListener> {
    let listener = TcpListener::bind(address).await?;
    // Connections inherit it.
    millrace_os::sockets::set_user_timeout(&listener, UNREAD_MAX)?;
    Ok(listener)
}

impl RestServer {
    /// Starts listening; [`Self::run`] then serves the connections. This process handles requests while it is the
    /// leader, and otherwise forwards them to the leader.
    pub async fn bind(options: RestOptions, job_manager: &JobManager) -> std::io::Result<Self> {
        let listener = listen(&options.listen).await?;
        let mut postgres = None;
        if let Some(address) = &options.postgres_listen {
            let listener = postgres.insert(listen(address).await?);
            SockRef::from(&*listener).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE))?;
        }
        let address = listener.local_addr()?;
        let tls = options.tls.clone();
        let memory = job_manager.memory_budget();
        let gate = Gate::new(job_manager.lead(), job_manager.group(), memory, Arc::new(options), address)?;
        Ok(Self { listener, postgres, address, tls, gate })
    }

    /// Returns whether clients need a token.
    pub fn asks_for_tokens(&self) -> bool {
        self.gate.asks_for_tokens()
    }

    /// Returns the address that the server listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the URL for clients on this machine.
    pub fn url(&self) -> String {
        format!("{}://{}", self.tls.scheme(), self.address)
    }

    /// Serves until `stop` completes. Then it finishes requests in progress, but aborts those that take more than a few
    /// seconds. Streams of events end at once.
    pub async fn run(self, stop: impl Future<Output = ()> + Send + 'static) -> std::io::Result<()> {
        let stopping = self.gate.stopping();
        let mut stop_requested = stopping.subscribe();
        let stop = async move {
            stop.await;
            stopping.send_replace(true);
        };
        let late = async {
            // An error means that the server has ended by itself.
            let _ = stop_requested.wait_for(|stopping| *stopping).await;
            tokio::time::sleep(DRAIN_MAX).await;
        };
        let incoming = Incoming::new(self.listener, self.tls.acceptor());
        let connections = Connections::new(incoming, self.address, connections_max());
        let service = connections::service(self.gate.clone().router());
        let client = Box::new(RestClient::new(self.gate.clone()));
        let postgres = async {
            let port = millrace_postgres_port::serve(self.postgres?, self.tls.acceptor_for("postgresql"), client);
            Some(on_query_threads(port).await)
        };
        tokio::select! {
            Some(ended) = postgres => ended.map_err(std::io::Error::other),
            served = axum::serve(connections, service).with_graceful_shutdown(stop).into_future() => served,
            () = late => {
                tracing::warn!("requests that took more than {} s were aborted at shutdown", DRAIN_MAX.as_secs());
                Ok(())
            }
        }
    }
}
