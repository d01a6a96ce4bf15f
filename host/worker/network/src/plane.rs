//! Channels between TaskManagers: framed TCP, one connection for all channels from one TaskManager to another.
//!
//! The producers' TaskManager opens the connection when the first channel needs it, and closes it when the last one has
//! ended. `millrace_wire::Frame` defines the messages; [`crate::BufferBudget`] explains why nobody waits forever.
//!
//! Invariants:
//! - A slow channel never delays another one on its connection.
//! - All input from outside is checked before memory is allocated for it. Invalid input is counted by its reason, and
//!   ends its connection.
//! - The end of a connection ends all its channels. The end of the last channel closes the connection.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use millrace_protocol::ChannelId;
use millrace_types::TaskManagerId;
use millrace_wire::ID_BYTES_MAX;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::channel::ChannelSender;
use crate::credit::Credits;
use crate::error::{DataPlaneError, ExchangeError};
use crate::exchange::Exchange;

mod accept;
mod connections;
mod dial;
mod gauge;
mod granting;
pub(crate) mod grants;
mod incoming;
mod options;
pub(crate) mod outgoing;
mod queue;
mod refusals;
mod shared;
mod stream;

use connections::Connections;
pub use options::DataPlaneOptions;
use shared::Shared;

/// Time that a closing data plane waits for sent data to arrive.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a probe waits for another TaskManager. TCP repeats a lost first packet twice in this time.
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);

/// A data plane's counts of open connections, open channels and refusals.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DataPlaneStats {
    /// Connections, in both directions.
    pub connections: usize,
    /// Connections that have not completed the handshake.
    pub half_open: usize,
    /// Channels to remote gates.
    pub channels_out: usize,
    /// Channels from remote producers.
    pub channels_in: usize,
    /// Connections, frames and channels that were refused, by reason.
    pub refused: BTreeMap<&'static str, u64>,
}

/// The data plane of a TaskManager. Cheap to clone; it closes when the last clone is dropped.
#[derive(Debug, Clone)]
pub struct DataPlane(Arc<Owner>);

#[derive(Debug)]
struct Owner {
    shared: Arc<Shared>,
    connections: Arc<Connections>,
    exchange: Exchange,
    address: String,
}

impl Drop for Owner {
    fn drop(&mut self) {
        self.shared.close();
    }
}

impl DataPlane {
    /// Starts to listen for other TaskManagers, on the threads of `runtime`. Their channels end in gates of `exchange`.
    ///
    /// # Errors
    /// If listening fails, there is no address to advertise, or the id is empty or too long.
    pub fn bind(
        options: DataPlaneOptions,
        id: TaskManagerId,
        exchange: Exchange,
        runtime: &Handle,
    ) -> Result<Self, DataPlaneError> {
        if id.0.is_empty() || id.0.len() > ID_BYTES_MAX {
            return Err(DataPlaneError::Id { bytes: id.0.len() });
        }
        let refused = |source| DataPlaneError::Listen { address: options.listen.clone(), source };
        let listener = std::net::TcpListener::bind(&options.listen).map_err(refused)?;
        listener.set_nonblocking(true).map_err(refused)?;
        let bound = listener.local_addr().map_err(refused)?;
        let mut reached = bound;
        reached.set_port(options.advertised_port.unwrap_or(bound.port()));
        let address = advertised(reached, options.advertised_host.as_deref())?;
        let listener = {
            let _entered = runtime.enter();
            TcpListener::from_std(listener).map_err(refused)?
        };
        let shared = Arc::new(Shared::new(options, id, runtime.clone()));
        shared.spawn(accept::accept(Arc::clone(&shared), exchange.clone(), listener));
        let connections = Arc::new(Connections::new(Arc::clone(&shared)));
        Ok(Self(Arc::new(Owner { shared, connections, exchange, address })))
    }

    /// Returns the advertised address, as `host:port`.
    pub fn address(&self) -> &str {
        &self.0.address
    }

    /// Opens channels to another TaskManager and returns their senders in order. Waits for all consumers, up to the
    /// exchange's connect timeout. Dropping the future notifies the gates.
    ///
    /// # Errors
    /// If the TaskManager cannot be reached, was replaced by another one, or has no such consumers.
    pub async fn connect(
        &self,
        peer: &TaskManagerId,
        address: &str,
        ids: &[ChannelId],
    ) -> Result<Vec<ChannelSender>, ExchangeError> {
        let Owner { connections, exchange, .. } = &*self.0;
        let Some(first) = ids.first() else {
            return Ok(Vec::new());
        };
        let unreachable = |channel: &ChannelId, reason: &str| ExchangeError::Unreachable {
            channel: *channel,
            peer: peer.clone(),
            address: address.to_owned(),
            reason: reason.to_owned(),
        };
        let opening = connections.with(peer, address, |connection| connection.open(ids));
        let opening = opening.ok_or_else(|| unreachable(first, "it has too many channels"))?;
        let waited = exchange.connect_timeout();
        let deadline = Instant::now() + waited;
        // All senders are created at once: a link that is dropped without a sender would not notify its gate.
        let opening: Vec<_> = opening
            .into_iter()
            .zip(ids)
            .map(|((link, opened), id)| (ChannelSender::remote(*id, Credits::new(exchange.budget()), link), opened))
            .collect();
        let mut senders = Vec::with_capacity(ids.len());
        for (sender, opened) in opening {
            let channel = sender.id();
            match tokio::time::timeout_at(deadline, opened).await {
                Ok(Ok(Ok(()))) => senders.push(sender),
                Ok(Ok(Err(error))) => return Err(error),
                Ok(Err(_)) => return Err(unreachable(&channel, "the connection was closed")),
                Err(_) => return Err(ExchangeError::TimedOut { channel, waited }),
            }
        }
        Ok(senders)
    }

    /// Connects to another TaskManager and closes the connection again, to find out whether records would reach it.
    ///
    /// # Errors
    /// Why the TaskManager was not reached.
    pub async fn probe(&self, peer: &TaskManagerId, address: &str) -> Result<(), String> {
        let shared = &self.0.shared;
        match tokio::time::timeout(PROBE_TIMEOUT, dial::dial(&shared.options.tls, &shared.id, peer, address)).await {
            Ok(Ok(mut stream)) => {
                // The peer has answered, so a failed goodbye does not matter.
                let _ = tokio::time::timeout(PROBE_TIMEOUT, stream.shutdown()).await;
                Ok(())
            }
            Ok(Err(fault)) => Err(format!("{address}: {fault}")),
            Err(_) => Err(format!("{address} has not answered within {} s", PROBE_TIMEOUT.as_secs())),
        }
    }

    pub fn stats(&self) -> DataPlaneStats {
        let Shared { gauges, refusals, .. } = &*self.0.shared;
        DataPlaneStats {
            connections: gauges.connections.now(),
            half_open: gauges.half_open.now(),
            channels_out: gauges.channels_out.now(),
            channels_in: gauges.channels_in.now(),
            refused: refusals.by_name(),
        }
    }

    /// Closes all connections and waits until they are gone. Channels that have ended first deliver their data, within
    /// a time limit. All other channels fail.
    pub async fn shutdown(&self) {
        if tokio::time::timeout(DELIVERY_TIMEOUT, self.0.shared.ending.zero()).await.is_err() {
            tracing::warn!("another TaskManager has not received the remaining records in time");
        }
        self.0.shared.close();
        self.0.shared.ended().await;
    }
}

/// Returns the address to advertise to other TaskManagers.
fn advertised(bound: SocketAddr, host: Option<&str>) -> Result<String, DataPlaneError> {
    let port = bound.port();
    match host {
        // IPv6 addresses contain colons and need brackets.
        Some(host) => match host.parse::<IpAddr>() {
            Ok(ip) => Ok(SocketAddr::new(ip, port).to_string()),
            Err(_) => Ok(format!("{host}:{port}")),
        },
        None if bound.ip().is_unspecified() => Err(DataPlaneError::NoHost { address: bound }),
        None => Ok(bound.to_string()),
    }
}
